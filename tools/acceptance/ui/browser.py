"""Drives headless Chromium through the DevTools protocol, over a pair of pipes."""

import base64
import json
import os
import pathlib
import select
import subprocess
import tempfile
import time
from typing import Any

import skip

CHROMIUM = os.environ.get("CHROMIUM", "chromium")
TIMEOUT = 60
FLAGS = [
    "--headless",
    "--remote-debugging-pipe",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--no-first-run",
    # These flags keep the browser off the network.
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
]


class Browser:
    """One tab.

    `requests` lists the method and URL of each request that the tab has sent.
    `errors` lists uncaught exceptions and violations of a security policy.
    """

    def __init__(self) -> None:
        program = skip.program(CHROMIUM)
        self.requests: list[tuple[str, str]] = []
        self.errors: list[str] = []
        self._statuses: list[tuple[str, int]] = []
        self._profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        command = [program, *FLAGS, f"--user-data-dir={self._profile.name}"]
        # Chromium's sandbox refuses root, and needs namespaces. The pages are our own.
        unshare = subprocess.run("unshare -r true", shell=True, capture_output=True)
        if os.geteuid() == 0 or unshare.returncode != 0:
            command.append("--no-sandbox")
        # Chromium reads descriptor 3 and writes descriptor 4. It gets no TMPDIR,
        # because Bazel's is too long for the path of a socket.
        self._process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", *command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={"HOME": self._profile.name, "PATH": os.environ["PATH"]},
        )
        self._unread = b""
        self._last_id = 0
        self._session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")
        self._session = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in ("Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.resize(1200, 800)

    def close(self) -> None:
        try:
            self._process.communicate(timeout=TIMEOUT)  # It exits with the pipe.
        finally:
            self._process.kill()
            self._profile.cleanup()

    def call(self, method: str, **params: Any) -> Any:
        assert self._process.stdin is not None
        self._last_id += 1
        request = {"id": self._last_id, "method": method, "params": params}
        self._process.stdin.write(json.dumps(request | self._session).encode() + b"\0")
        self._process.stdin.flush()
        while (message := self._receive()).get("id") != self._last_id:
            self._record(message.get("method"), message.get("params"))
        assert "error" not in message, (method, message)
        return message["result"]

    def _receive(self) -> Any:
        output = self._process.stdout
        assert output is not None
        while b"\0" not in self._unread:
            assert select.select([output], [], [], TIMEOUT)[0], "Chromium is silent"
            chunk = os.read(output.fileno(), 1 << 20)
            assert chunk, "Chromium has exited"
            self._unread += chunk
        message, _, self._unread = self._unread.partition(b"\0")
        return json.loads(message)

    def _record(self, event: str, data: Any) -> None:
        if event == "Network.requestWillBeSent":
            self.requests.append((data["request"]["method"], data["request"]["url"]))
        elif event == "Network.responseReceived":
            self._statuses.append((data["response"]["url"], data["response"]["status"]))
        elif event == "Runtime.exceptionThrown":
            self.errors.append(str(data["exceptionDetails"]))
        elif event == "Log.entryAdded" and data["entry"]["source"] == "security":
            self.errors.append(data["entry"]["text"])

    def open(self, url: str) -> None:
        self.call("Page.navigate", url=url)
        self.wait("document.readyState == 'complete'")

    def evaluate(self, script: str) -> Any:
        reply = self.call(
            "Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in reply, reply
        return reply["result"].get("value")

    def wait(self, script: str) -> Any:
        """Returns the first true value of a JavaScript expression."""
        deadline = time.monotonic() + TIMEOUT
        while not (value := self.evaluate(script)):
            assert time.monotonic() < deadline, (script, self.text("body"), self.errors)
            time.sleep(0.05)
        return value

    def text(self, selector: str) -> str:
        return str(self.evaluate(f"{_visible(selector)}?.innerText ?? ''"))

    def wait_for_text(self, selector: str, text: str) -> None:
        self.wait(f"{_visible(selector)}?.innerText.includes({json.dumps(text)})")

    def wait_for_status(self, part: str, status: int) -> None:
        """Waits until a request whose URL contains `part` has received `status`."""
        deadline = time.monotonic() + TIMEOUT
        while not any(part in url and got == status for url, got in self._statuses):
            assert time.monotonic() < deadline, self._statuses
            self.evaluate("new Promise(resolve => setTimeout(resolve, 100))")

    def click(self, selector: str) -> None:
        self.wait(f"(e => e && !e.disabled && !e.click())({_visible(selector)})")

    def type(self, selector: str, text: str) -> None:
        """Replaces the contents of an input field."""
        self.wait(f"(e => e && !e.focus() && !e.select())({_visible(selector)})")
        self.call("Input.insertText", text=text)

    def resize(self, width: int, height: int) -> None:
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=False,
        )

    def screenshot(self, path: str) -> None:
        png = self.call("Page.captureScreenshot")["data"]
        pathlib.Path(path).write_bytes(base64.b64decode(png))


def _visible(selector: str) -> str:
    """JavaScript for the first visible element that matches."""
    matches = f"document.querySelectorAll({json.dumps(selector)})"
    return f"[...{matches}].find(e => e.checkVisibility())"
