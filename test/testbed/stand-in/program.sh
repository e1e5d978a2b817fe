#!/bin/sh
# Mocks a public application, as far as a Compose file can tell. It exits with an error message if anything that the real
# application needs is missing. It logs every start in its data, listens on the real ports, and reports its configuration.
#
# $STAND_IN names the application, and /etc/stand-in/$STAND_IN lists what it needs; see kinds.ts. This script also acts as
# `curl`, `pg_isready`, `redis-cli` and `ps`, and serves the pages `tell`, `ask`, `keep` and `login` on its ports.
set -u

home=/tmp/stand-in
# The file of accepted credentials, one per line. If it does not exist, any login is accepted.
book=$home/admitted

ports='' data='' shows='' runs_as='' is_first='' needs='' reads='' reaches='' admits='' pages='' patience_s=30
begin() { :; }
[ ! -e "/etc/stand-in/${STAND_IN:=nothing}" ] || . "/etc/stand-in/$STAND_IN"

fail() {
  echo "stand-in of $STAND_IN: $*" >&2
  exit 1
}

# Expands the shell variables in a setting from kinds.ts.
expand() { eval "printf '%s' \"$1\""; }

# flag NAME ARGUMENT...: prints the value of NAME=VALUE or NAME VALUE.
flag() {
  wanted=$1
  while shift && [ $# -gt 0 ]; do
    case $1 in
    "$wanted") echo "${2-}" && return ;;
    "$wanted"=*) echo "${1#*=}" && return ;;
    esac
  done
}

# Prints the services that the given files refer to as HOST:PORT.
neighbours_in() {
  cat "$@" | grep -v '^ *#' | grep -oE '[a-z][a-z0-9-]*:[0-9]{4,5}' | sort -u | sed 's,^,http://,'
}

# reach SCHEME://[USER:PASSWORD@]HOST[:PORT][/DATABASE]: logs in to that service.
# reach dns://SERVER/NAME: checks that the server resolves the name.
reach() {
  scheme=${1%%://*} rest=${1#*://} who='' database=''
  case $rest in *@*) who=${rest%@*} rest=${rest##*@} ;; esac
  case $rest in */*) database=${rest#*/} rest=${rest%%/*} ;; esac
  if [ "$scheme" = dns ]; then
    nslookup "$database" "$rest" | grep -q '^Name:' && echo welcome
    return
  fi
  case $scheme in
  postgres*) who=$who@$database port=5432 ;;
  redis) port=6379 ;;
  *) port=80 ;;
  esac
  case $rest in *:*) ;; *) rest=$rest:$port ;; esac
  timeout 2 wget -q -O- "http://$rest/cgi-bin/login?$who" 2>&1
}

wait_for() {
  left=$((patience_s * 2))
  until answer=$(reach "$1") && [ "$answer" != "${answer#welcome}" ]; do
    [ $left -gt 0 ] || fail "cannot work with $1: ${answer:-no answer}"
    left=$((left - 1))
    sleep 0.5
  done
}

run() {
  [ -z "$is_first" ] || [ $$ = 1 ] || fail "is process $$, and has to be the first"
  for name in $needs; do
    eval "[ -n \"\${$name-}\" ]" || fail "variable $name has no value"
  done
  if [ -n "$runs_as" ] && [ "$(id -u)" = 0 ]; then
    for place in $data; do chown -R "$runs_as:$runs_as" "$place" || fail "cannot hand over $place"; done
    exec su -p -s /bin/stand-in -- "$runs_as" "$@"
  fi
  mkdir -p $home && rm -rf ${home:?}/* && ln -s /www/cgi-bin $home/cgi-bin
  begin "$@"
  for file in $(expand "$reads"); do [ -r "$file" ] || fail "cannot read $file"; done
  for place in $data; do hostname >>"$place/starts" || fail "cannot write to $place"; done
  [ -z "$admits" ] || expand "$admits" >$book
  servers=''
  for port in $ports; do
    httpd -f -p "$port" -h $home &
    servers="$servers $!"
  done
  trap 'exit 0' TERM INT QUIT
  for url in $(expand "$reaches"); do wait_for "$url"; done
  for page in $pages; do mkdir -p "$(dirname "$home/$page")" && echo ok >"$home/$page"; done
  for server in $servers; do kill -0 "$server" || fail "has no port for itself among $ports"; done
  echo "stand-in of $STAND_IN works"
  sleep 2147483647 &
  wait $!
}

login() {
  if [ ! -e $book ] || grep -qxF -- "$1" $book; then echo "welcome to $STAND_IN"; else echo "refused: $1"; fi
}

# Build the JSON by hand, because the image has no tool for it.
tell() {
  { find /nowhere $data $shows -type f -size -64 2>/dev/null | sort; } | awk -v user="$(id -u)" -v groups="$(id -G)" -v host="$(hostname)" '
    function text(s) {
      gsub(/\\/, "\\\\&", s); gsub(/"/, "\\\\&", s); gsub(/\n/, "\\n", s); gsub(/\t/, "\\t", s); gsub(/\r/, "\\r", s)
      return "\"" s "\""
    }
    function member(key, value) { printf "%s%s:%s", comma, text(key), value; comma = "," }
    function lines(file,   list, line) {
      while ((getline line < file) > 0) list = list (list == "" ? "" : ",") text(line)
      close(file)
      return "[" list "]"
    }
    BEGIN {
      printf "{\"user\":%s,\"groups\":%s,\"hostname\":%s,\"env\":{", text(user), text(groups), text(host)
      for (name in ENVIRON) member(name, text(ENVIRON[name]))
      comma = ""; printf "},\"mounts\":{"
      while ((getline < "/proc/self/mountinfo") > 0)
        if ($5 !~ /^\/($|proc|sys|dev)/) member($5, text(substr($6, 1, 2)))
      comma = ""; printf "},\"kept\":{"
    }
    { member($0, lines($0)) }
    END { print "}}" }'
}

page() {
  printf 'Content-Type: text/plain\r\n\r\n'
  "$@"
}

me=${0##*/}
for last; do :; done
case $me in
tell | login) page "$me" "${QUERY_STRING-}" ;;
ask) page timeout 5 wget -q -O- "$QUERY_STRING" ;;
keep) page eval 'echo "$QUERY_STRING" >>"${data%% *}/kept" && echo kept' ;;
curl) exec timeout 5 wget -q -O- "$last" ;;
pg_isready) [ "$(STAND_IN='' reach http://127.0.0.1:5432)" != '' ] ;;
redis-cli | valkey-cli)
  answer=$(reach "redis://:$(flag --pass "$@")@$(flag -h "$@" | grep . || echo 127.0.0.1)")
  case $answer in welcome*) echo PONG ;; *) echo "NOAUTH $answer" && exit 1 ;; esac
  ;;
ps) for process in /proc/[0-9]*; do tr '\0' ' ' <"$process/cmdline" && echo; done 2>/dev/null ;;
docker-entrypoint.sh)
  # The arguments are either a separate command or options for the application.
  case ${1:--} in -*) exec /bin/stand-in "$@" ;; esac
  if command -v "$1" >/dev/null; then exec "$@"; else exec /bin/stand-in "$@"; fi
  ;;
tini) shift && exec "$@" ;;
*) run "$@" ;;
esac
