#!/bin/sh
# scp -r FOLDER HOST:
test -d "/mnt/hosts/${3%:}" || ssh "${3%:}" true
exec cp -r "$2" "/mnt/hosts/${3%:}/home"
