/**
 * Describes public applications as their Compose files see them: their ports, where they store data and as which user,
 * and what they cannot run without. The details come from the real images, including user IDs that Compose files refer
 * to. `program.sh` implements this behavior.
 */

export interface Kind {
  /** The image names used in the Compose files, with tag and digest. */
  readonly images: readonly string[];
  readonly ports?: readonly number[];
  /** Directories that the application must be able to write to. In the image, they are owned by its user. */
  readonly data?: readonly string[];
  /** Additional directories whose files the mock reports. */
  readonly shows?: readonly string[];
  /** The volumes that the image declares. */
  readonly volumes?: readonly string[];
  /** The user that the image runs as. */
  readonly user?: string;
  /** The application starts as root, changes the owner of its data to this user, and then continues as this user. */
  readonly runsAs?: string;
  /** Additional directories that exist in the image. */
  readonly has?: readonly string[];
  readonly workingDir?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  /** Additional paths under which the executable is available. */
  readonly programs?: readonly string[];
  /** Whether the application refuses to run unless it is PID 1. */
  readonly isFirst?: boolean;
  /** Environment variables that must be set. */
  readonly needs?: readonly string[];

  // ---- Shell snippets, which can use the container's environment variables ----

  readonly reads?: string;
  /** URLs of other services that this application logs in to. */
  readonly reaches?: string;
  /** The credentials that the application accepts, one per line. If omitted, it accepts any. */
  readonly admits?: string;
  /** Commands that run before the application logs in to other services. */
  readonly begin?: string;

  /** Whether the application exits immediately if a dependency does not respond yet, instead of waiting for it. */
  readonly exitsWithoutDependency?: boolean;
  /** Pages that are served once all dependencies have been reached. */
  readonly pages?: readonly string[];
}

/** The entrypoint of Docker's official images, which either runs a command or passes its arguments to the application. */
const official = ['/usr/local/bin/docker-entrypoint.sh'];
const tini = ['/usr/bin/tini', '--'];

const postgres = {
  ports: [5432],
  runsAs: 'postgres',
  entrypoint: official,
  command: ['postgres'],
  begin: `
    if [ ! -e "$PGDATA/PG_VERSION" ]; then
      password=\${POSTGRES_PASSWORD:-$(cat "\${POSTGRES_PASSWORD_FILE:-}")} || fail 'has no password'
      name=\${POSTGRES_USER:-postgres}
      mkdir -p "$PGDATA" && echo "$name:$password@\${POSTGRES_DB:-$name}" >"$PGDATA/roles"
      for script in /docker-entrypoint-initdb.d/*.sh; do
        [ ! -e "$script" ] || sh "$script" || fail "$script failed"
      done
      echo 1 >"$PGDATA/PG_VERSION"
    fi
    ln -s "$PGDATA/roles" $book`,
} satisfies Partial<Kind>;
const pgdata = '/var/lib/postgresql/data';

const redis = {
  ports: [6379],
  data: ['/data'],
  volumes: ['/data'],
  runsAs: 'redis',
  workingDir: '/data',
  entrypoint: official,
  begin: 'password=$(flag --requirepass "$@"); [ -z "$password" ] || echo ":$password" >$book',
} satisfies Partial<Kind>;

const memcached = {
  ports: [11211],
  user: 'memcache',
  entrypoint: official,
  command: ['memcached'],
  programs: ['/usr/local/bin/memcached'],
  begin: 'case " $* " in *" -S "*) cp "$MEMCACHED_SASL_PWDB" $book ;; esac',
} satisfies Partial<Kind>;

const prometheus = {
  ports: [9090],
  user: 'nobody',
  data: ['/prometheus'],
  volumes: ['/prometheus'],
  workingDir: '/prometheus',
  entrypoint: ['/bin/prometheus'],
  command: ['--config.file=/etc/prometheus/prometheus.yml', '--storage.tsdb.path=/prometheus'],
  programs: ['/bin/prometheus'],
  begin: 'config=$(flag --config.file "$@")',
  reads: '$config',
  reaches: '$(neighbours_in $config)',
} satisfies Partial<Kind>;

const grafana = {
  ports: [3000],
  user: '472',
  data: ['/var/lib/grafana'],
  reads: '$(find /etc/grafana/provisioning -type f)',
  reaches: '$(neighbours_in $(find /etc/grafana/provisioning -type f) /dev/null)',
} satisfies Partial<Kind>;

const penpot = { user: '1001' } satisfies Partial<Kind>;

/** Returns a shell expression that reads a Zulip secret from its file, rather than from an environment variable. */
const secretOf = (name: string): string => `$(cat /run/secrets/zulip__${name})`;

export const kinds: Readonly<Record<string, Kind>> = {
  'uptime-kuma': {
    images: ['louislam/uptime-kuma:2'],
    ports: [3001],
    data: ['/app/data'],
    volumes: ['/app/data'],
  },
  umami: {
    images: ['ghcr.io/umami-software/umami:latest'],
    ports: [3000],
    needs: ['APP_SECRET'],
    reaches: '$DATABASE_URL',
    exitsWithoutDependency: true,
    pages: ['api/heartbeat'],
  },
  postgres: {
    ...postgres,
    images: [
      'postgres:15',
      'postgres:15-alpine',
      'postgres:16',
      'postgres:16-alpine',
      'zulip/zulip-postgresql:14',
    ],
    data: [pgdata],
    volumes: [pgdata],
    env: { PGDATA: pgdata },
  },
  'postgres-18': {
    ...postgres,
    images: ['postgres:alpine', 'docker.io/library/postgres:18'],
    data: ['/var/lib/postgresql'],
    volumes: ['/var/lib/postgresql'],
    env: { PGDATA: '/var/lib/postgresql/18/docker' },
  },
  redis: {
    ...redis,
    images: ['redis:alpine', 'redis:7-alpine'],
    command: ['redis-server'],
  },
  valkey: {
    ...redis,
    images: [
      'docker.io/valkey/valkey:8.0-alpine',
      'docker.io/valkey/valkey:9-alpine',
      'valkey/valkey:8.1',
    ],
    command: ['valkey-server'],
    programs: ['/usr/local/bin/valkey-server'],
  },
  memcached: {
    ...memcached,
    images: [
      'memcached:alpine',
      'memcached:1.6.40@sha256:e4e5eca37e4334f9579f10fcdd88a58c4eb9d0a8eacedde6ec49d4ea4391637a',
    ],
  },

  linkwarden: {
    images: ['ghcr.io/linkwarden/linkwarden:latest'],
    ports: [3000],
    data: ['/data/data'],
    workingDir: '/data',
    needs: ['NEXTAUTH_SECRET', 'NEXTAUTH_URL'],
    reaches: '$DATABASE_URL http://$MEILI_MASTER_KEY@meilisearch:7700',
    exitsWithoutDependency: true,
  },
  meilisearch: {
    images: ['getmeili/meilisearch:v1.13.3'],
    ports: [7700],
    data: ['/meili_data'],
    workingDir: '/meili_data',
    entrypoint: tini,
    command: ['/bin/stand-in'],
    admits: '$MEILI_MASTER_KEY',
  },

  'paperless-ngx': {
    images: ['ghcr.io/paperless-ngx/paperless-ngx:latest'],
    ports: [8000],
    data: ['data', 'media', 'consume', 'export'].map((name) => `/usr/src/paperless/${name}`),
    volumes: ['data', 'media', 'consume', 'export'].map((name) => `/usr/src/paperless/${name}`),
    isFirst: true,
    needs: ['PAPERLESS_SECRET_KEY'],
    reaches:
      'postgresql://paperless:paperless@$PAPERLESS_DBHOST/paperless $PAPERLESS_REDIS $PAPERLESS_TIKA_ENDPOINT $PAPERLESS_TIKA_GOTENBERG_ENDPOINT',
  },
  gotenberg: {
    images: ['docker.io/gotenberg/gotenberg:8.34'],
    ports: [3000],
    user: '1001',
    entrypoint: tini,
    command: ['gotenberg'],
    programs: ['/usr/local/bin/gotenberg'],
    begin:
      '[ "$*" = "--chromium-disable-javascript=true --chromium-allow-list=file:///tmp/.*" ] || fail "got the words $*"',
  },
  tika: { images: ['docker.io/apache/tika:latest'], ports: [9998], user: '35002:35002' },

  nextcloud: {
    images: ['nextcloud:fpm-alpine'],
    ports: [9000],
    data: ['/var/www/html'],
    volumes: ['/var/www/html'],
    entrypoint: ['/entrypoint.sh'],
    command: ['php-fpm'],
    programs: ['/entrypoint.sh', '/cron.sh'],
    begin: 'if [ "$me" = cron.sh ]; then ports= reaches=; else echo 33 >/var/www/html/version; fi',
    reaches:
      'postgresql://$POSTGRES_USER:$POSTGRES_PASSWORD@$POSTGRES_HOST/$POSTGRES_DB redis://$REDIS_HOST',
  },
  nginx: {
    images: ['nginx:alpine-slim'],
    ports: [80],
    shows: ['/var/www/html'],
    reads: '/etc/nginx/nginx.conf',
    // nginx queries the DNS server in its configuration, and ignores the hosts file.
    begin: "server=$(sed -n 's/^ *resolver \\([0-9.]*\\).*/\\1/p' /etc/nginx/nginx.conf)",
    reaches: 'dns://$server/app $(neighbours_in /etc/nginx/nginx.conf)',
  },

  netbox: {
    images: ['docker.io/netboxcommunity/netbox:v4.1-3.0.2'],
    ports: [8080],
    data: ['media', 'reports', 'scripts'].map((name) => `/opt/netbox/netbox/${name}`),
    user: 'unit:root',
    workingDir: '/opt/netbox/netbox',
    entrypoint: tini,
    command: ['/opt/netbox/docker-entrypoint.sh', '/opt/netbox/launch-netbox.sh'],
    programs: [
      '/opt/netbox/docker-entrypoint.sh',
      '/opt/netbox/launch-netbox.sh',
      '/opt/netbox/housekeeping.sh',
      '/opt/netbox/venv/bin/python',
    ],
    needs: ['SECRET_KEY'],
    reads: '/etc/netbox/config',
    reaches:
      'postgresql://$DB_USER:$DB_PASSWORD@$DB_HOST/$DB_NAME redis://:$REDIS_PASSWORD@$REDIS_HOST redis://:$REDIS_CACHE_PASSWORD@$REDIS_CACHE_HOST',
    pages: ['login/index.html'],
  },

  prometheus: { ...prometheus, images: ['prom/prometheus:v3.4.2', 'prom/prometheus:latest'] },
  alertmanager: {
    images: ['prom/alertmanager:v0.28.1'],
    ports: [9093],
    user: 'nobody',
    data: ['/alertmanager'],
    volumes: ['/alertmanager'],
    entrypoint: ['/bin/alertmanager'],
    programs: ['/bin/alertmanager'],
    begin: 'config=$(flag --config.file "$@")',
    reads: '$config',
  },
  'node-exporter': {
    images: ['prom/node-exporter:v1.9.1'],
    ports: [9100],
    user: 'nobody',
    entrypoint: ['/bin/node_exporter'],
    programs: ['/bin/node_exporter'],
    begin: `
      reads="$(flag --path.procfs "$@")/1/net/dev $(flag --path.sysfs "$@")/class/net"
      reads="$reads $(flag --path.rootfs "$@")/etc/hostname"`,
  },
  cadvisor: {
    images: ['gcr.io/cadvisor/cadvisor:v0.52.1'],
    ports: [8080],
    reads:
      '/dev/kmsg /rootfs/etc/hostname /var/run/docker.sock /var/lib/docker/image /sys/fs/cgroup',
    begin: 'grep -q "CapEff:.*a80425fb" /proc/self/status && fail "is not privileged"; :',
  },
  grafana: {
    ...grafana,
    images: [
      'grafana/grafana:12.0.2',
      'grafana/grafana:12.3.1@sha256:2175aaa91c96733d86d31cf270d5310b278654b03f5718c59de12a865380a31f',
    ],
  },
  pushgateway: {
    images: ['prom/pushgateway:v1.11.0'],
    ports: [9091],
    user: 'nobody',
    entrypoint: ['/bin/pushgateway'],
    programs: ['/bin/pushgateway'],
  },
  caddy: {
    images: ['caddy:2.10.0'],
    needs: ['ADMIN_USER'],
    begin: `
      ports=$(sed -n 's/^:\\([0-9]*\\) {.*/\\1/p' /etc/caddy/Caddyfile)
      case $ADMIN_PASSWORD_HASH in '$2a$14$'*) ;; *) fail "got the hash $ADMIN_PASSWORD_HASH" ;; esac`,
    reaches: '$(neighbours_in /etc/caddy/Caddyfile)',
  },

  'penpot-frontend': {
    ...penpot,
    images: ['penpotapp/frontend:2.16'],
    ports: [8080],
    data: ['/opt/data/assets'],
    needs: ['PENPOT_FLAGS', 'PENPOT_HTTP_SERVER_MAX_BODY_SIZE'],
    reaches: 'http://penpot-backend:6060 http://penpot-exporter:6061 http://penpot-mcp:4401',
  },
  'penpot-backend': {
    ...penpot,
    images: ['penpotapp/backend:2.16'],
    ports: [6060],
    data: ['/opt/data/assets'],
    needs: ['PENPOT_SECRET_KEY', 'PENPOT_PUBLIC_URI', 'PENPOT_FLAGS'],
    reaches:
      'postgresql://$PENPOT_DATABASE_USERNAME:$PENPOT_DATABASE_PASSWORD@${PENPOT_DATABASE_URI#*://} $PENPOT_REDIS_URI http://$PENPOT_SMTP_HOST:$PENPOT_SMTP_PORT',
    exitsWithoutDependency: true,
  },
  'penpot-exporter': {
    ...penpot,
    images: ['penpotapp/exporter:2.16'],
    ports: [6061],
    needs: ['PENPOT_SECRET_KEY'],
    reaches: '$PENPOT_REDIS_URI $PENPOT_INTERNAL_URI',
  },
  'penpot-mcp': { ...penpot, images: ['penpotapp/mcp:2.16'], ports: [4401] },
  mailcatcher: { images: ['sj26/mailcatcher:latest'], ports: [1025, 1080] },

  n8n: {
    images: ['docker.n8n.io/n8nio/n8n:stable'],
    ports: [5678, 5679],
    data: ['/home/node/.n8n'],
    user: 'node',
    workingDir: '/home/node',
    entrypoint: [...tini, '/docker-entrypoint.sh'],
    programs: ['/docker-entrypoint.sh'],
    needs: ['N8N_ENCRYPTION_KEY'],
    // All n8n processes that open the same data must use the same key.
    begin: `
      key=/home/node/.n8n/config
      [ -e $key ] || echo "$N8N_ENCRYPTION_KEY" >$key
      [ "$(cat $key)" = "$N8N_ENCRYPTION_KEY" ] || fail 'has another key than its data'`,
    admits: '$N8N_RUNNERS_AUTH_TOKEN',
    reaches:
      'postgresql://$DB_POSTGRESDB_USER:$DB_POSTGRESDB_PASSWORD@$DB_POSTGRESDB_HOST:$DB_POSTGRESDB_PORT/$DB_POSTGRESDB_DATABASE redis://$QUEUE_BULL_REDIS_HOST',
    exitsWithoutDependency: true,
  },
  'n8n-runners': {
    images: ['n8nio/runners:stable'],
    ports: [5680],
    user: '1000',
    reaches: 'http://$N8N_RUNNERS_AUTH_TOKEN@${N8N_RUNNERS_TASK_BROKER_URI#*://}',
  },

  busybox: { images: ['busybox:latest'], command: ['sh'] },
  tempo: {
    images: ['grafana/tempo:latest'],
    user: '10001:10001',
    data: ['/var/tempo'],
    entrypoint: ['/tempo'],
    programs: ['/tempo'],
    // Tempo's configuration also contains its own hostname, and it listens on the address that the name resolves to.
    begin: `
      config=$(flag -config.file "$@")
      ports="3200 9095 $(neighbours_in "$config" | sed -n 's,http://tempo:,,p')"`,
    reads: '$config /etc/overrides.yaml',
    reaches: '$(neighbours_in $config)',
  },
  k6: {
    images: ['ghcr.io/grafana/xk6-client-tracing:v0.0.9'],
    user: '12345',
    reaches: 'http://$ENDPOINT',
  },

  vote: {
    images: ['dockersamples/examplevotingapp_vote:latest'],
    ports: [80],
    reaches: 'redis://redis',
    exitsWithoutDependency: true,
  },
  result: {
    images: ['dockersamples/examplevotingapp_result:latest'],
    ports: [80],
    reaches: 'postgres://postgres:postgres@db/postgres',
    exitsWithoutDependency: true,
  },
  worker: {
    images: ['dockersamples/examplevotingapp_worker:latest'],
    reaches: 'postgres://postgres:postgres@db/postgres redis://redis',
    exitsWithoutDependency: true,
  },

  rabbitmq: {
    images: ['rabbitmq:4.2'],
    ports: [5672],
    runsAs: 'rabbitmq',
    data: ['/var/lib/rabbitmq'],
    volumes: ['/var/lib/rabbitmq'],
    has: ['/etc/rabbitmq'],
    entrypoint: official,
    command: ['rabbitmq-server'],
    // RabbitMQ names its data directory after its hostname, so it starts with empty data if the hostname changes.
    begin: `
      node=/var/lib/rabbitmq/mnesia/rabbit@$(hostname)
      mkdir -p "$node" && hostname >>"$node/starts"`,
    admits: '$RABBITMQ_DEFAULT_USER:$RABBITMQ_DEFAULT_PASS',
  },
  zulip: {
    images: ['ghcr.io/zulip/zulip-server:12.1-0'],
    ports: [25, 80, 443],
    data: ['/data'],
    volumes: ['/data'],
    needs: ['SETTING_EXTERNAL_HOST', 'SETTING_ZULIP_ADMINISTRATOR'],
    reads: '/run/secrets/zulip__secret_key /run/secrets/zulip__email_password',
    reaches: [
      `postgresql://zulip:${secretOf('postgres_password')}@$SETTING_REMOTE_POSTGRES_HOST/zulip`,
      `http://zulip@localhost:${secretOf('memcached_password')}@$SETTING_MEMCACHED_LOCATION`,
      `http://zulip:${secretOf('rabbitmq_password')}@$SETTING_RABBITMQ_HOST:5672`,
      `redis://:${secretOf('redis_password')}@$SETTING_REDIS_HOST`,
    ].join(' '),
  },
};
