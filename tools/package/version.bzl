"""The version of what is installed; release bc9533e, which had none, counts as 1.0.0."""

VERSION = "1.5.0"

# Of the shared library: rises when programs that were built before stop working with
# it, together with the inline namespace of <raregistry/client.h>.
SOVERSION = "1"
