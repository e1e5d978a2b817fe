#!/bin/sh
# Builds the README's sample image in the local Docker engine from busybox alone, without a registry.
#
#   make-image.sh NAME[:TAG] [TEXT]      TEXT is the content of the web page
set -eu

name=${1:?usage: make-image.sh NAME[:TAG] [TEXT]}
text=${2:-Hello from Trellis}

# The image contains only busybox, so it must be statically linked. Debian provides that as busybox-static.
find_busybox() { busybox=$(command -v busybox) && ! ldd "$busybox" >/dev/null 2>&1; }
install_busybox() { DEBIAN_FRONTEND=noninteractive apt-get -qq install -y busybox-static >/dev/null </dev/null; }

if ! find_busybox && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  echo 'make-image.sh: installing busybox-static' >&2
  install_busybox 2>/dev/null || { apt-get -qq update && install_busybox; }
fi
find_busybox || {
  echo 'make-image.sh: a statically linked busybox is required; install it with: apt-get install busybox-static' >&2
  exit 1
}
rootfs=$(mktemp -d)
trap 'rm -rf "$rootfs"' EXIT

mkdir -p "$rootfs/bin" "$rootfs/www" "$rootfs/tmp" "$rootfs/etc"
cp "$busybox" "$rootfs/bin/busybox"
for applet in sh httpd cat echo hostname ls ps sleep wget env kill nslookup; do
  ln -s busybox "$rootfs/bin/$applet"
done
printf '%s\n' "$text" >"$rootfs/www/index.html"
# As PID 1, httpd would ignore SIGTERM and be killed after 10 s, so a shell handles the signal.
printf '%s\n' '#!/bin/sh' 'trap "exit 0" TERM INT' 'httpd -f -p 80 -h /www &' 'wait $!' >"$rootfs/bin/serve"
chmod 755 "$rootfs/bin/serve"
# Use fixed timestamps and owners, so that the same text always produces the same layer.
tar -C "$rootfs" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -c . |
  docker import --change 'CMD ["/bin/serve"]' - "$name"
