#!/bin/sh
# Installs this folder in /etc/holdfast, and starts its service. Run it as root, once the package is installed.
# An application's folder takes the accounts that may use the agent, as in "install.sh www-data". Later runs keep them.
holdfast=/usr/bin/holdfast # the service's binary has to validate the files, even if the PATH has another
test -x $holdfast || holdfast=holdfast
release=0.4.0 usage="install <folder>"
test $# = 0 || release=0.7.0 usage="<account>"
case $($holdfast install --help 2>&1) in
*"$usage"*) exec $holdfast install -- "$(dirname -- "$0")" "$@" ;;
esac
echo "$0: this needs holdfast $release or later, so install or upgrade the package first. Nothing was changed." >&2
exit 1
