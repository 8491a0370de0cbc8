"""Stores what a release writes, as a sample for testdata/clusters.

See the README there.
"""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import sample
from cluster import Cluster, until

YEARS = 9 * 365 * 86_400  # in seconds


def import_names(cluster: Cluster, names: list[sample.Name]) -> None:
    file = cluster.directory / "names"
    file.write_text("".join(json.dumps(name) + "\n" for name in names))
    cluster.ctl("import", str(file))


def create_account(cluster: Cluster, out: pathlib.Path) -> None:
    file = cluster.directory / "admin.secret"
    setting = cluster.ctl("account", "secret", "--offline", f"--out={file}")
    for node in cluster.nodes:
        cluster.reload(node, setting)
    words = ["account", "create", "web", "--allow=read:workers", f"--out={out}/secret"]
    env = os.environ | {"RAREGISTRY_SECRET_FILE": str(file)}
    until(lambda: subprocess.run(cluster.ctl_command(*words), env=env).returncode == 0)


def send_messages(cluster: Cluster, host: list[str]) -> None:
    """Leaves an actor with a state, a timer, a delayed message and a due message."""
    env = os.environ | {"RAREGISTRY_ENDPOINTS": cluster.endpoints}
    with subprocess.Popen(host, env=env) as process:
        try:
            until(lambda: "meters" in cluster.ctl("registries"))
            cluster.ctl("call", "meters", "ann", "5", "--method=add")
            cluster.ctl("call", "meters", "ann", str(YEARS), "--method=arm")
        finally:
            process.terminate()
    until(lambda: cluster.ctl("count", "meters").strip() == "0")
    cluster.ctl("send", "meters", "ann", "add", "1", f"--delay={YEARS}s")
    cluster.ctl("send", "meters", "ann", "add", "2")


def fill(cluster: Cluster, host: list[str], out: pathlib.Path) -> None:
    """Writes the contents that sample.py describes, and the files made from them."""
    for registry, kind in sample.KINDS.items():
        cluster.ctl("create", registry, f"--kind={kind}")
    import_names(cluster, sample.NAMES)
    for node in cluster.nodes:
        until(lambda: list(cluster.directory.glob(f"n{node}/snapshots/snapshot-*")))
    create_account(cluster, out)
    first = cluster.ctl("records", "put", "notes", "ann", "first", "--output=json")
    cluster.ctl("records", "put", "notes", "ann", "second")
    send_messages(cluster, host)
    point = f"--revision={json.loads(first)['revision']}"
    words = ["past", "plan", "notes", "ann", "plan", "--from=../n1", point]
    command = cluster.ctl_command(*words)
    until(lambda: subprocess.run(command, cwd=out).returncode == 0)
    exported = [cluster.ctl("export", registry) for registry in sample.KINDS]
    (out / "export").write_text("".join(exported))
    cluster.ctl("backup", str(out / "backup"))
    import_names(cluster, [sample.LATE | {"value": 1}, sample.LATE | {"key": "gone"}])
    cluster.ctl("update", "services", "late", "--add=1")
    cluster.ctl("unregister", "services", "gone", "--force")
    cluster.ctl("create", "leases", "--kind=unique")
    cluster.ctl("register", "leases", "held", "c", "--ttl=10m")


def save(cluster: Cluster, nodes: str, out: pathlib.Path) -> None:
    out.mkdir()
    for node in nodes:
        source = cluster.directory / f"n{node}"
        subprocess.run(["cp", "-a", "--sparse=always", source, out], check=True)


def stop_and_kill(cluster: Cluster, out: pathlib.Path) -> None:
    for node in cluster.initial_members:
        cluster.end(node, signal.SIGTERM)
    save(cluster, "123", out / "stopped")

    for process in [cluster.launch(node) for node in cluster.initial_members]:
        process.await_ready()
    cluster.ctl("transfer", "1")
    last = cluster.ctl("create", sample.LAST, "--kind=unique", "--output=json")
    (out / "revision").write_text(f"{json.loads(last)['revision']}\n")
    cluster.end_all()
    save(cluster, "123", out / "killed")


def restore(cluster: Cluster, out: pathlib.Path) -> None:
    shutil.rmtree(cluster.directory / "n1")
    done = cluster.run_registryd("1", "restore", str(out / "backup"), "--now")
    assert done.returncode == 0, done.stderr
    cluster.start("1")
    cluster.ctl("create", sample.LAST, "--kind=unique")
    cluster.end("1", signal.SIGTERM)
    save(cluster, "1", out / "restored")


def main(release: str, programs: str, *host: str) -> None:
    os.environ |= {"RAREGISTRY_MACHINE": "sample", "RAREGISTRY_PROGRAM": "sample"}
    target = pathlib.Path(f"testdata/clusters/{release}.tar.xz").resolve()
    registryd, registryctl = (
        os.path.abspath(f"{programs}/{name}") for name in ("registryd", "registryctl")
    )
    cluster = Cluster(registryd, registryctl, settings={"snapshot_mib": 1})
    try:
        out = cluster.directory / "sample"
        out.mkdir()
        fill(cluster, list(host), out)
        stop_and_kill(cluster, out)
        restore(cluster, out)
        options = ["--sparse", "--sort=name", "--numeric-owner"]
        options += ["--exclude=traces"]  # testdata/recordings has recordings.
        subprocess.run(["tar", "-C", out, *options, "-cJf", target, "."], check=True)
    finally:
        cluster.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
