"""Decides which tests `./bazelw test --config=quick //...` leaves out."""

# Tests in these directories, and below them, get the tag "slow".
_SLOW_DIRECTORIES = [
    "tools/acceptance",
    "tools/clothes",
    "tools/cost",
    "tools/load",
    "tools/mutants",
    "tools/package",
    "tools/tour",
]

def suite_tags(tags = []):
    """Returns `tags`, plus "slow" if the calling package is in a slow directory."""
    package = native.package_name() + "/"
    slow = any([package.startswith(d + "/") for d in _SLOW_DIRECTORIES])
    return tags + ["slow"] if slow and "slow" not in tags else tags
