"""Runs Erlang nodes that take the commands of the section `calls`."""

import contextlib
import os
import pathlib
import secrets
import subprocess
import tempfile

from benchmark import processes
from benchmark.deployment import App
from benchmark.peers import start_server
from benchmark.processes import find_tool, run
from benchmark.settings import SOURCES, Peer
from ports import free_ports

MODULE = "erlang_calls"


def find_erlang(name: str) -> Peer:
    """Compiles the driver, whose directory becomes the peer's `driver`."""
    server = find_tool(name, "peers")
    directory = tempfile.mkdtemp()
    script = (
        '{ok, _} = compile:file(os:getenv("SOURCE"), [{outdir, os:getenv("HOME")}]),'
        "io:put_chars(erlang:system_info(otp_release)), halt()."
    )
    source = str(SOURCES / f"{MODULE}.erl")
    version = run(server, "-noshell", "-eval", script, SOURCE=source, HOME=directory)
    return Peer(server, directory, version)


def start_nodes(stack: contextlib.ExitStack, peer: Peer) -> tuple[App, App]:
    """Returns two connected nodes, which listen only on the loopback interface."""
    epmd_port, *ports = free_ports(3)
    epmd = find_tool(str(pathlib.Path(peer.server).with_name("epmd")), "peers")
    flags = "-address", "127.0.0.1", "-port", str(epmd_port)
    start_server(stack, epmd_port, epmd, *flags)
    cookie = pathlib.Path(peer.driver, ".erlang.cookie")
    cookie.touch(0o600)
    cookie.write_text(secrets.token_hex(16))
    env = os.environ | {"ERL_EPMD_PORT": str(epmd_port), "HOME": peer.driver}

    def node(name: str, port: int) -> App:
        argv = [peer.server, "-noshell", "-name", f"{name}@127.0.0.1"]
        argv += ["-start_epmd", "false", "-pa", peer.driver, "-kernel"]
        argv += ["inet_dist_use_interface", "{127,0,0,1}"]
        argv += ["inet_dist_listen_min", str(port), "-run", MODULE, "main"]
        spawned = processes.spawn(argv, env=env, cwd=peer.driver, stdin=subprocess.PIPE)
        return App(stack.enter_context(spawned))

    host, caller = node("host", ports[0]), node("caller", ports[1])
    host.command("connect", "host@127.0.0.1")  # This waits until the node runs.
    caller.command("connect", "host@127.0.0.1")
    return host, caller
