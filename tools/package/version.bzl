"""The version of what is installed; release bc9533e, which had none, counts as 1.0.0."""

VERSION = "2.0.0"

# The version of the shared library. It increases when previously built programs stop
# working with the library, together with the inline namespace of <raregistry/client.h>.
SOVERSION = "1"
