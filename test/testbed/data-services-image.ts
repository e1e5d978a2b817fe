/**
 * One image with the programs and clients of all shipped packages, which stands in for their public images. MongoDB is
 * not in Debian, so it comes from conda-forge and needs `micromamba` on this machine.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { imageArchive, importOptions, type DebianImage } from './debian-image.ts';
import { mariadbImage } from './mariadb-image.ts';
import { postgresImage } from './postgres-image.ts';

const script = (name: string, text: string): string =>
  `install /dev/stdin /usr/local/bin/${name} <<'SCRIPT'\n${text}SCRIPT`;

/** Without a command, the package's variables select the program. */
const entrypoint = `#!/bin/sh
set -e
as() { user=$1; chown -R "$user" "$2"; shift 2; exec setpriv --reuid "$user" --regid nogroup --clear-groups "$@"; }
[ "$1" != redis-server ] || as redis /data "$@"
[ $# = 0 ] || exec "$@"
[ -z "$POSTGRES_USER" ] || exec start-postgres postgres
[ -z "$MARIADB_USER" ] || exec env MARIADB_PASSWORD="$(cat "$MARIADB_PASSWORD_FILE")" \\
  MARIADB_ROOT_PASSWORD="$(cat "$MARIADB_ROOT_PASSWORD_FILE")" start-mariadb mariadbd
[ -z "$RABBITMQ_NODENAME" ] || as rabbitmq /var/lib/rabbitmq env HOME=/var/lib/rabbitmq /usr/lib/rabbitmq/bin/rabbitmq-server
[ -n "$MONGO_INITDB_ROOT_USERNAME" ] || exec memcached -u memcache
if [ ! -e /data/db/WiredTiger ]; then
  /mongo/bin/mongod --fork --logpath /tmp/init.log
  python3 -c 'import pymongo, sys; pymongo.MongoClient().admin.command("createUser", sys.argv[1], pwd=open(sys.argv[2]).read(), roles=["root"])' \\
    "$MONGO_INITDB_ROOT_USERNAME" "$MONGO_INITDB_ROOT_PASSWORD_FILE"
  /mongo/bin/mongod --shutdown
fi
as nobody /data/db /mongo/bin/mongod --auth --bind_ip_all
`;

const image: DebianImage = {
  name: 'data-services',
  packages: [
    'postgresql-15',
    'mariadb-server',
    'redis-server',
    'rabbitmq-server',
    'memcached',
    'amqp-tools',
    'python3-pymongo',
  ],
  setup: [
    postgresImage.setup,
    mariadbImage.setup,
    script('start-postgres', postgresImage.entrypoint),
    script('start-mariadb', mariadbImage.entrypoint),
  ].join('\n'),
  // The entrypoint is added during the import, so that changing it does not rebuild the archive.
  entrypoint: '',
  changes: [
    ...postgresImage.changes.filter((line) => line.startsWith('ENV')),
    'ENTRYPOINT ["/start"]',
  ],
};

const addMongo = `
[ ! -f "$1.mongo" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
micromamba create -qy -p "$work/mongo" --override-channels -c conda-forge mongodb=8.0
tar -cf "$1.draft" -C "$work" mongo/bin/mongod mongo/lib
mv "$1.draft" "$1.mongo"`;

/** Builds and caches the archives. The first call needs mirrors of Debian and conda-forge. */
export async function dataServicesArchive(): Promise<string> {
  const archive = await imageArchive(image);
  await mustRun('flock', [`${archive}.lock`, 'sh', '-ec', addMongo, 'sh', archive], {
    timeoutMs: 20 * 60_000,
  });
  return archive;
}

export async function importDataServices(host: LocalHost, names: readonly string[]): Promise<void> {
  const join = `archive=$1 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
printf %s "$2" | install -D /dev/stdin "$work/start"
shift 2
cp "$archive" "$work/all.tar"
tar -Af "$work/all.tar" "$archive.mongo"
tar -rf "$work/all.tar" -C "$work" ./start
docker "$@" - data-services <"$work/all.tar"`;
  const docker = [
    '--host',
    `unix://${host.rootPath}/run/docker.sock`,
    'import',
    ...importOptions(image),
  ];
  await mustRun('sh', ['-ec', join, 'sh', await dataServicesArchive(), entrypoint, ...docker], {
    timeoutMs: 10 * 60_000,
  });
  for (const name of names) await host.mustExec(['docker', 'tag', 'data-services', name]);
}
