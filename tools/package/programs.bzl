"""The programs that users get."""

# Each name is a cc_binary in //tools that has `deps` but no `srcs`, and that accepts --help.
# It depends on :static_runtime.
# //:install, the Debian package and the release archive all contain exactly these programs.
PROGRAMS = [
    "raregistry-demo",
    "raregistry-replay",
    "raregistry-wal-dump",
    "registryctl",
    "registryd",
]
