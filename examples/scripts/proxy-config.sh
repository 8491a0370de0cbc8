#!/bin/sh
# Writes the addresses of all web servers anew with each change. Other values are left out.
#   proxy-config.sh /etc/proxy/web.conf
registryctl watch services --prefix=web/ | while read -r change; do
  registryctl list services --prefix=web/ --output=value |
    sed -En 's/^[[:alnum:].-]+:[0-9]+$/server &;/p' >"$1.new" && mv "$1.new" "$1"
done
