# Every repository is made from packages that Debian has installed (see
# third_party/debian/README.md): a build downloads nothing.
workspace(name = "raregistry")

load("//third_party/debian:repositories.bzl", "debian_repositories")

debian_repositories()
