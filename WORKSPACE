# Every repository is made from packages that ./bazelw has installed, from Debian or
# conda-forge. Bazel downloads nothing.
workspace(name = "raregistry")

load("//third_party/debian:repositories.bzl", "debian_repositories")

debian_repositories()
