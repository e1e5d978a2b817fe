/**
 * An image with Debian's PostgreSQL 15 that can be used like the public `postgres:15`. It includes pgbench, pg_amcheck,
 * pg_basebackup and perl.
 *
 *   await importImage(host, postgresImage, 'postgres:15');
 *
 * `docker import` cannot declare a stop signal, so a Compose file needs `stop_signal: SIGINT`.
 */
import type { DebianImage } from './debian-image.ts';

/** Removes JIT support, which accounts for half of the image size and is not needed. */
const setup = `
rm -rf /var/lib/postgresql/15 /etc/postgresql/15
rm -rf /usr/lib/postgresql/15/lib/bitcode /usr/lib/postgresql/15/lib/llvmjit* /usr/lib/*/libLLVM* /usr/lib/*/libz3*
echo "listen_addresses = '*'" >>/usr/share/postgresql/15/postgresql.conf.sample
install -d -o postgres -g postgres /var/lib/postgresql/data`;

const entrypoint = String.raw`#!/bin/sh
set -e
case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
  install -d -o postgres /run/postgresql
  mkdir -p "$PGDATA"
  chmod 700 "$PGDATA"
  find "$PGDATA" ! -user postgres -exec chown postgres {} +
  exec setpriv --reuid postgres --regid postgres --init-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  [ -n "$POSTGRES_USER" ] || POSTGRES_USER=postgres
  [ -n "$POSTGRES_DB" ] || POSTGRES_DB=$POSTGRES_USER
  [ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
  [ -n "$POSTGRES_PASSWORD" ] || { echo 'The database is not initialized. Set POSTGRES_PASSWORD.' >&2; exit 1; }
  password=$(mktemp)
  printf '%s\n' "$POSTGRES_PASSWORD" >"$password"
  initdb --username "$POSTGRES_USER" --pwfile "$password" $POSTGRES_INITDB_ARGS
  rm "$password"
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  [ "$POSTGRES_DB" = postgres ] || echo "CREATE DATABASE \"$POSTGRES_DB\"" | postgres --single postgres
fi
exec "$@"
`;

export const postgresImage: DebianImage = {
  name: 'postgres',
  packages: ['postgresql-15', 'perl'],
  setup,
  entrypoint,
  changes: [
    'ENV PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    'ENV PGDATA=/var/lib/postgresql/data LANG=C.UTF-8',
    'VOLUME /var/lib/postgresql/data',
    'EXPOSE 5432',
    'CMD ["postgres"]',
  ],
};
