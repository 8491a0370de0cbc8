#!/bin/sh
# Keeps a proxy's list of web servers up to date. Further flags go to `registryctl watch`.
#   proxy-config.sh /etc/proxy/web.conf --run='nginx -s reload'
file=$1
shift
exec registryctl watch services --prefix=web/ --write="$file" --line='server {};' "$@"
