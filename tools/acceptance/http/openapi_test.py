"""Checks the OpenAPI document that a node serves against that node.

Arguments: registryd, registryctl, the examples call_by_name and users, and the
C++ sources that route requests. Every word in a string literal of those sources
is tried as a part of a path and as a parameter, so the test has no list of its
own that could become outdated.
"""

import contextlib
import http.client
import json
import pathlib
import re
import subprocess
import sys

import jsonschema
import skip
from http_case import HttpCase, main
from cluster import TIMEOUT, until
from ports import free_ports

OPENAPI_SCHEMA = "/usr/share/openapi-specification/schemas/v3.0/schema.json"
METHODS = ("GET", "PUT", "POST", "DELETE")
SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}
# A node refuses the alphabetically first parameter that it does not know, and
# then executes nothing. This one comes after every word.
UNKNOWN = "~unknown"
# It fills every variable of a path, and /errors/ knows it.
SEGMENT = "not_found"


def words_in_sources():
    sources = [pathlib.Path(name) for name in sys.argv[5:] if name.endswith(".cc")]
    text = "".join(one.read_text() for one in sources if "_test" not in one.name)
    return set(re.findall(r'"([a-z][a-z0-9_.-]*)"', text))


def strict(node):
    """The document as JSON Schema, in which unlisted fields are errors."""
    if isinstance(node, list):
        return [strict(one) for one in node]
    if not isinstance(node, dict):
        return node
    result = {key: strict(value) for key, value in node.items()}
    if "properties" in node:
        result["additionalProperties"] = False
    if node.get("nullable"):
        result["type"] = [node["type"], "null"]
    return result


class OpenApiTest(HttpCase):
    def setUp(self):
        self.await_version()
        until(lambda: self.fetch("GET", "/readyz")[0].status == 200)
        self.document = self.ok("GET", "openapi.json")
        self.components = strict(self.document["components"])
        self.operations = {
            (method.upper(), re.sub(r"{\w+}", SEGMENT, path)): operation
            for path, item in self.document["paths"].items()
            for method, operation in item.items()
            if method != "parameters"
        }
        self.probes = self.new_connection()
        self.addCleanup(self.probes.close)
        self.succeeded = set()

    def new_connection(self):
        return http.client.HTTPConnection("localhost", self.cluster.http["1"], TIMEOUT)

    def fetch(self, method, target, body=None, headers=None):
        with contextlib.closing(self.new_connection()) as connection:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            read = response.readline if response.chunked else response.read
            return response, read()

    def resolve(self, node):
        if "$ref" not in node:
            return node
        _, _, section, name = node["$ref"].split("/")
        return self.components[section][name]

    def probe(self, method, target):
        """One of: "absent", "routed" (up to UNKNOWN), "local", "refused"."""
        if method == "GET" and target.startswith("/v1/calls"):  # only a stream
            for name, value in ("method", "get"), ("output", "stream"):
                target = target.replace(f"?{name}=1&", "?") + f"&{name}={value}"
        self.probes.request(method, target, headers=SAME_ORIGIN)
        response = self.probes.getresponse()
        body = response.read().decode()
        if response.status in (404, 405) or "to call a server, use POST" in body:
            return "absent"
        if response.status == 200:
            return "local"
        return "routed" if f"no parameter {UNKNOWN}" in body else "refused"

    def test_the_document_is_valid_openapi(self):
        file = pathlib.Path(OPENAPI_SCHEMA)
        if skip.has(file.exists(), "the Debian package openapi-specification"):
            schema = json.loads(file.read_text())
            jsonschema.Draft4Validator(schema).validate(self.document)
        text = json.dumps(self.document)
        used = set(re.findall(r'"#/components/(\w+)/([\w-]+)"', text))
        sections = set(self.components) - {"securitySchemes"}
        defined = {(one, name) for one in sections for name in self.components[one]}
        self.assertEqual(used, defined)
        for path, item in self.document["paths"].items():
            declared = [self.resolve(one)["name"] for one in item.get("parameters", [])]
            self.assertEqual(declared, re.findall(r"{(\w+)}", path))

    def test_the_routes_are_those_of_the_node(self):
        paths = {path for _, path in self.operations}
        for word in words_in_sources():
            paths |= {f"/{word}" + f"/{SEGMENT}" * depth for depth in range(2)}
            paths |= {f"/v1/{word}" + f"/{SEGMENT}" * depth for depth in range(3)}
        served = {
            (method, path)
            for path in paths
            for method in METHODS
            if self.probe(method, f"{path}?{UNKNOWN}") != "absent"
        }
        self.assertEqual(served, set(self.operations))

    def test_the_parameters_are_those_of_the_node(self):
        words = words_in_sources()
        for (method, path), operation in self.operations.items():
            parameters = map(self.resolve, operation.get("parameters", []))
            documented = {one["name"] for one in parameters if one["in"] == "query"}
            known = set()
            if self.probe(method, f"{path}?{UNKNOWN}") != "local":
                for word in words | documented:
                    # A stream has a parameter that a long poll lacks.
                    stream = path.startswith("/v1/changes") and word != "output"
                    query = f"{word}=1&{UNKNOWN}" + "&output=stream" * stream
                    if self.probe(method, f"{path}?{query}") == "routed":
                        known.add(word)
            with self.subTest(method=method, path=path):
                self.assertEqual(known, documented)

    def validate(self, value, schema):
        root = {**schema, "components": self.components}
        jsonschema.Draft4Validator(root).validate(value)

    def check(self, method, target, body=None, status=200, secret=""):
        """Checks one response against the document, and returns its JSON."""
        headers = {"Authorization": f"Bearer {secret}"} if secret else SAME_ORIGIN
        response, content = self.fetch(method, target, body, headers)
        self.assertEqual(response.status, status, (target, content))
        (route,) = [
            (verb, path)
            for verb, path in self.operations
            if verb == method
            and re.fullmatch(path.replace(SEGMENT, "[^/]+"), target.partition("?")[0])
        ]
        responses = self.operations[route]["responses"]
        generic = status in (401, 403)
        described = self.resolve(responses["default" if generic else str(status)])
        for header in described.get("headers", {}):
            self.assertIn(header, response.headers)
        media_type = response.headers.get_content_type()
        value = json.loads(content) if "json" in media_type else content.decode()
        self.validate(value, described["content"][media_type]["schema"])
        if status == 200:
            self.succeeded.add(route)
        return value

    def check_writes(self):
        name, me = "/v1/names/r/k", "session=my-session"
        self.check("PUT", "/v1/registries/r?kind=unique")
        self.check("PUT", "/v1/registries/r?kind=duplicate", status=409)
        self.check("PUT", "/v1/sessions/my-session?ttl=10m")
        self.check("PUT", "/v1/sessions/my-session?ttl=x", status=400)
        self.check("PUT", f"{name}?{me}&process=1", b"\xff")
        self.check("PUT", f"{name}?{me}&process=2&wait=1ms", "v", status=409)
        self.check("PUT", f"{name}?{me}", "x" * 70_000, status=413)
        self.check("PUT", "/v1/names/r/held?hold", "v")
        self.check("PUT", f"/v1/names/r/%FF?{me}&integer", str(2**62))
        self.check("POST", name, "text")
        self.check("POST", "/v1/names/r/counter?add=1&create&output=value")
        self.check("DELETE", "/v1/names/r/counter?force")
        self.check("PUT", "/v1/metadata/r/k?integer", "1")
        self.check("PUT", "/v1/metadata/r/k", "again")

    def check_reads(self, since):
        paths = "registries sessions names/r names/r/k queue/r/k keys/r metadata/r"
        for path in paths.split() + ["metadata/r/k", "history/r", "history/r/k"]:
            self.check("GET", f"/v1/{path}")
            self.check("GET", f"/v1/{path}?at_least={since + 1}")
        for path in ("registries?", "names/r?prefix=k&", "names/r/k?"):
            self.check("GET", f"/v1/{path}output=value")
        self.check("PUT", "/v1/names/r/web?session=my-session", "web:80")
        self.assertTrue(self.check("GET", "/v1/names/r?output=prometheus"))
        for path in ("names/r?count", "names/r/k?count", "names/r?limit=1"):
            self.check("GET", f"/v1/{path}")
        for path in ("changes/r", "changes/r/k"):
            self.assertTrue(self.check("GET", f"/v1/{path}?after={since}")["changes"])
        self.check("GET", "/v1/changes/r?after=99999999", status=410)
        self.check("GET", "/v1/names/r/free?max_age=1m", status=404)
        stream = self.start("GET", "changes/r?output=stream&after=99999999")
        with stream.getresponse() as response:
            for line in iter(response.readline, b"event: complete\n"):
                self.assertTrue(line)
                if line.startswith(b"data: "):
                    event = json.loads(line[6:])
                    self.validate(event, {"$ref": "#/components/schemas/Event"})

    def check_records(self):
        self.check("PUT", "/v1/records/r/k", "v", status=409)
        self.check("PUT", "/v1/records/r/a", "text")
        self.check("PUT", "/v1/records/r/b", b"\xff")
        for path in ("", "?limit=1&keys_only", "/a?output=value", "/b?max_age=1m"):
            self.check("GET", f"/v1/records/r{path}")
        self.check("DELETE", "/v1/records/r/a")
        self.check("GET", "/v1/records/r/a", status=404)

    def check_messages(self):
        send = "/v1/messages/r/k?method=m"
        self.check("POST", send, status=404)
        self.check("PUT", "/v1/registries/r.hosts?kind=duplicate")
        number = self.check("PUT", "/v1/sessions/my-session?ttl=10m")["session"]
        delayed = self.check("POST", f"{send}&delay=7d", b"\xff")["id"]
        send += f"&session=my-session&session_number={number}"
        self.check("POST", f"{send}&sequence=2")
        self.check("POST", f"{send}&sequence=1", status=504)
        self.check("POST", f"{send}&sequence=1&first", status=409)
        for path in ("", "?limit=1", "/k?max_age=1m", "/k?failing"):
            self.check("GET", f"/v1/messages/r{path}")
        self.check("DELETE", f"/v1/messages/r/k?id={delayed}")
        self.check("DELETE", f"/v1/messages/r/k?id={delayed}", status=404)

    def check_removals(self):
        self.check("DELETE", "/v1/metadata/r/k")
        self.check("DELETE", "/v1/sessions/my-session?process=1")
        self.check("DELETE", "/v1/sessions/my-session")
        self.assertIn("next_from", self.check("GET", "/v1/history/r?limit=1"))
        self.check("DELETE", "/v1/registries/first")

    def check_calls(self):
        self.check("POST", "/v1/calls/counters/visits", "x", status=404)
        environment = {"RAREGISTRY_ENDPOINTS": self.cluster.endpoints}
        with subprocess.Popen([sys.argv[3], "serve"], env=environment) as server:
            try:
                self.check("GET", "/v1/names/counters/visits?wait=50s")
                self.check("POST", "/v1/calls/counters/visits", "one more")
            finally:
                server.kill()
        stream = "/v1/calls/users/k?method=get&output=stream"
        self.check("GET", f"{stream}&max_host_crashes=x", status=400)
        with subprocess.Popen([sys.argv[4]], env=environment, stdin=subprocess.PIPE):
            self.check("GET", "/v1/names/users.hosts/host?wait=50s")
            with contextlib.closing(self.new_connection()) as link:
                link.request("GET", stream, headers=SAME_ORIGIN)
                response = link.getresponse()
                route = ("GET", f"/v1/calls/{SEGMENT}/{SEGMENT}")
                described = self.operations[route]["responses"][str(response.status)]
                self.assertIn(response.getheader("Content-Type"), described["content"])
                self.succeeded.add(route)

    def check_administration(self):
        for path in ("status", "cluster", "top", "openapi.json", "members"):
            self.check("GET", f"/v1/{path}")
        for path in ("livez", "readyz", "metrics", "ui", "errors/not_found"):
            self.check("GET", f"/{path}")
        peer, client = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.check("PUT", f"/v1/members/n4?learner&peer={peer}&client={client}")
        self.check("DELETE", "/v1/members/n4")
        admin = self.cluster.administrator()
        self.check("PUT", "/v1/accounts/a?allow=read:*", secret=admin)
        secret = self.check("POST", "/v1/accounts/a", secret=admin)["secret"]
        self.check("GET", "/v1/accounts", secret=admin)
        self.check("DELETE", "/v1/registries/r", secret=secret, status=403)
        self.check("DELETE", "/v1/accounts/a", secret=admin)
        self.check("GET", "/v1/accounts", secret=secret, status=401)
        self.check("POST", "/v1/transfer", secret=admin)

    def test_the_responses_of_every_operation_match_their_schemas(self):
        since = self.ok("GET", "registries")["revision"]
        self.check_writes()
        self.check_reads(since)
        self.check_records()
        self.check_messages()
        self.check_removals()
        self.check_calls()
        self.check_administration()
        self.assertEqual(self.succeeded, set(self.operations))


if __name__ == "__main__":
    main()
