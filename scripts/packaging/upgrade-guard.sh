#!/bin/sh
# Refuses to upgrade from a release before 0.7.0 while a configured service lacks a setting that later releases need, and prints
# the commands that add it. package.go puts this before preinstall.sh, and fills in the package's file name.
#
# The new binary is not unpacked yet, so this repeats the decisions of cmd/node/check_missing.go. TestGuardAgreesWithCheck compares
# the two. Settings contain passwords, so none is printed or becomes an argument of a program.
etc=/etc/holdfast
state=/var/lib/holdfast
user=holdfast
export LC_ALL=C

# lines_of FILE prints a text file of any encoding and with any line ends as plain lines, and nothing for a missing one.
lines_of() {
    [ ! -f "$1" ] || tr -d '\000\032\376\377' < "$1" | tr '\r' '\n'
    echo
}

# settings_of FILE is like lines_of, without the byte order marks and invisible blanks that a settings file may have.
settings_of() { lines_of "$1" | sed -E 's/\xef\xbb\xbf|\xc2\xa0|\xe2\x80\x8b/ /g'; }

unquote() { sed -E -e 's/^\s+|\s+$//g' -e "s/^\"(.*)\"\$|^'(.*)'\$/\\1\\2/"; }

property() { systemctl show "$unit" 2> /dev/null | sed -n "s/^$1=//p"; }

# read_service UNIT ENV_FILE CONFIG_VARIABLE ARGUMENTS reads a service's variables and flags, with its drop-ins, and finds its
# settings file. ARGUMENTS are those of the packaged unit.
read_service() {
    unit=$1 env_file=$2
    variables=$(
        property Environment | grep -oE '"[^"]*"|[^ ]+' | unquote
        for file in "$env_file" $(property EnvironmentFiles); do lines_of "$file"; done
    )
    flags=$(property ExecStart | sed -n 's/.*argv\[\]=\([^;]*\);.*/\1/p')
    for name in $(printf '%s\n' "$flags" | grep -oE '\$\{?\w+' | tr -d '$\173'); do flags="$flags $(variable "$name")"; done
    flags=${flags:-$4}
    config=$(flag config)
    config=${config:-$(variable "$3")}
}

flag() { printf ' %s\n' "$flags" | grep -oE " --$1[= ][^ ]*" | sed -E 's/^ [^= ]*.//' | paste -sd, -; }
variable() { printf '%s\n' "$variables" | sed -nE "s/^\\s*$1\\s*=//p" | tail -n 1 | unquote; }
lines() { { settings_of "$config" && settings_of "$config.local"; } | sed -nE "s/^\\s*$1\\s+//Ip"; }

# setting NAME prints the value from the strongest source: a flag, a variable, or the settings file.
setting() {
    value=$(flag "$1")
    value=${value:-$(variable "HOLDFAST_$(echo "$1" | tr 'a-z-' 'A-Z_')")}
    printf '%s' "${value:-$(lines "$1" | unquote | paste -sd, -)}"
}

is() { setting "$1" | grep -qixE "$2"; }

service_can_read() {
    reader=$(property User)
    reader=${reader:-$user}
    if [ "$(id -u)" != "$(id -u "$reader")" ] && command -v setpriv > /dev/null; then
        setpriv --reuid "$reader" --regid "$(id -g "$reader")" --init-groups test -r "$1"
    else
        test -r "$1"
    fi
}

# print_commands prints its arguments as commands, each of which depends on the one before.
print_commands() {
    [ $# = 0 ] || printf '\n'
    while [ $# -gt 1 ]; do
        printf '    %s &&\n' "$1"
        shift
    done
    [ $# = 0 ] || printf '    %s\n' "$1"
    printf '\n'
}

# advise NAME VALUE FILE [COMMAND...] prints the commands, followed by those that add a setting to FILE. For a service without a
# settings file, they add it to the env file.
advise() {
    name=$1 line="$1 $2" file=$3
    [ -n "$config" ] || line="HOLDFAST_$(echo "$1" | tr 'a-z-' 'A-Z_')=$2" file=$env_file
    shift 3
    if [ "$name" = backup-key-file ] && [ -n "$(lines "$name")" ]; then
        print_commands "$@"
        echo "Remove the setting's empty line, and add the line \"$line\" to $file."
    elif [ -f "$file" ] && grep -qaP '\x00' "$file"; then
        print_commands "$@"
        echo "By hand, add the line \"$line\" to $file."
    elif [ "$file" = "$config.local" ]; then
        print_commands "$@" "printf '\\n$line\\n' | sudo tee -a $file" "sudo chmod a+r $file"
    else
        print_commands "$@" "printf '\\n$line\\n' | sudo tee -a $file"
    fi
}

# likely_clients prints www-data if it exists, and the other accounts that are connected to the service's port.
likely_clients() {
    port=$(setting listen | sed -nE 's/.*:([0-9]+)$/\1/p')
    loopback=$(printf '([0-9A-F]*0100007F|0{24}01000000):%04X' "${port:-6379}")
    getent passwd www-data > /dev/null && echo www-data
    sed -nE "s/^ *\\S+ \\S+ $loopback 01 \\S+ \\S+ \\S+ +([0-9]+) .*/\\2/p" /proc/net/tcp /proc/net/tcp6 2> /dev/null | sort -u | while read -r uid; do
        getent passwd "$uid" | cut -d: -f1 | grep -v "[ \\'\"%,]" || echo "$uid"
    done | grep -vxE "root|$user|www-data"
}

is_known_account() {
    case $1 in
    all | none) ;;
    @*[!0-9]*) getent group "${1#@}" > /dev/null ;;
    @*) ;;
    *[!0-9]*) getent passwd "$1" > /dev/null ;;
    esac
}

# check_accounts WHO NEEDS prints what is wrong with local-users. NEEDS is a command that succeeds if the setting is needed.
check_accounts() {
    if [ -f "$config.local" ] && ! service_can_read "$config.local"; then
        echo "The $1 cannot read $config.local."
        print_commands "sudo chmod a+r $config.local"
    fi
    accounts=$(setting local-users | tr -d "\"'" | tr ',' ' ')
    for account in $accounts; do
        is_known_account "$account" || printf '%s\n\n' "The $1's local-users names $account, which this host does not know. Correct that."
    done
    if [ -n "$(printf '%s' "$accounts" | tr -d ' ')" ] || is protected-mode 'no|false|off|0' || ! $2; then
        return
    fi
    guess=$(likely_clients | paste -sd, -)
    echo "local-users is not set, so without a password the $1 would admit only root and its own account. Name all other"
    echo "accounts that use it, even rarely: applications, cron jobs, monitoring, and the uids of containers. ${guess:-ACCOUNT}"
    echo "is only a guess. Separate several with commas, and write @GROUP for a group, or none for nobody."
    advise local-users "${guess:-ACCOUNT}" "$config.local"
}

# unpack_command prints a command that puts the new binary into holdfast-new/usr/bin, and installs nothing.
unpack_command() {
    package=$(tr '\000' '\n' < /proc/$PPID/cmdline | grep -E '^([-[:alnum:]_.+/]*/)?holdfast[-[:alnum:]_.+]*\.(deb|rpm)$' | tail -n 1)
    package=${package:-@PACKAGE@}
    case $package in
    *.rpm) echo "mkdir -p holdfast-new && rpm2cpio $package | cpio --quiet -idu -D holdfast-new" ;;
    *) echo "dpkg-deb --extract $package holdfast-new" ;;
    esac
}

check_backup_key() {
    [ -n "$(setting backup-to)" ] || return 0
    key=$etc/backup.key
    if [ "$(setting backup-key-file)" = $key ] && ! service_can_read $key; then
        printf '%s\n\n' "The node's backup-key-file $key is missing, or the service cannot read it."
    fi
    [ -z "$(setting backup-key-file)" ] || return 0
    if [ -e $key ]; then
        echo "backup-to needs backup-key-file. Use $key if it is THE SAME key as on the other nodes."
        advise backup-key-file $key "$config" "sudo chown root:$user $key" "sudo chmod 640 $key"
    else
        echo "backup-to needs backup-key-file, and all nodes need THE SAME key. If another node has one already, copy it"
        echo "to $key and repeat this. Otherwise write one:"
        advise backup-key-file $key "$config" "$(unpack_command)" "sudo holdfast-new/usr/bin/holdfast backups keygen $key"
    fi
    [ -z "$config" ] || printf '%s\n\n' "For backups in plaintext instead, add the line \"backup-key-file none\" to $config.local."
}

node_is_configured() {
    [ -e $state/node.json ] || [ "$(property UnitFileState)" = enabled ] || [ "$config" != $etc/holdfast.conf ] ||
        printf '%s\n' "$flags" | grep -qP ' --(?!config)' || printf '%s\n' "$variables" | grep -qE '^\s*HOLDFAST_\w+\s*=\s*\S' ||
        [ "$({ settings_of "$config" && settings_of "$config.local"; } | grep -vE '^\s*(#|$)' | sort)" != "$(printf 'dir %s\nhttp 127.0.0.1:8080' $state)" ]
}

node_needs_accounts() {
    acl_file=$(setting acl-file | sed "s|^[^/]|$state/&|")
    [ -z "$(setting requirepass)" ] || settings_of "$acl_file" | grep -qiE '^[^#]*\snopass(\s|$)'
}

agent_needs_accounts() { ! is listen none || [ -z "$(setting unix-socket-group)$(setting unix-socket-mode)" ]; }

# missing_settings prints nothing if the upgrade may go on.
missing_settings() (
    set -f
    read_service holdfast.service $etc/s3.env HOLDFAST_CONFIG "serve --config $etc/holdfast.conf"
    if [ -z "$config" ] || [ -e "$config" ] && node_is_configured; then
        check_accounts node node_needs_accounts
        check_backup_key
    fi
    read_service holdfast-agent.service $etc/agent.env HOLDFAST_AGENT_CONFIG agent
    [ -z "$(setting nodes)" ] || check_accounts agent agent_needs_accounts
)

# keep_services_running corrects the installed release's postinst, which dpkg calls after a refusal, and which would then restart
# the services. No script of the new package can keep dpkg from that call without leaving the installed one broken.
keep_services_running() {
    postinst=$(dpkg-query --control-path holdfast postinst)
    # shellcheck disable=SC2016 # the line is for that script
    [ ! -f "$postinst" ] || grep -q abort-upgrade "$postinst" || sed -i '1a [ "$1" != abort-upgrade ] || exit 0' "$postinst"
}

# dpkg passes the version whose files or settings are on the host, if there is one. rpm passes the number of versions that will be installed.
case $1 in
install | upgrade) previous=$2 ;;
1 | abort-*) previous= ;;
*) previous=$(/usr/bin/holdfast version 2> /dev/null | cut -d ' ' -f 2) ;;
esac
case $previous in
0.[0-6].*) missing=$(missing_settings) ;;
*) missing= ;;
esac
if [ -n "$missing" ]; then
    [ "$1" != upgrade ] || keep_services_running
    printf '\n%s\n\n%s\n\n%s\n\n' "Holdfast was NOT upgraded, because this host lacks settings that the new release needs." "$missing" \
        "Release $previous stays as it is, and can restart with those lines. Add them, and install this package again." >&2
    exit 1
fi
