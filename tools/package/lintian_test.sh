#!/bin/sh
# Fails if lintian reports an error in any Debian package.
exec lintian --fail-on error tools/package/*.deb
