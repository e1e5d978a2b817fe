/** Three production hosts and one staging host, with a domain for the web UI, and the images of a small shop. */
import { browserOn } from './browser.ts';
import { relaxedTimeouts, TestCluster } from './cluster.ts';
import { importImage } from './debian-image.ts';
import { makeImage } from './image.ts';
import { postgresImage } from './postgres-image.ts';

export const uiDomain = 'trellis.example.com';

export const shopFile = `services:
  web:
    image: shop/web:1
    expose: [80]
    depends_on: [db]
    environment:
      GREETING: Hello
      WORKERS: '2'
      SENDER: \${SENDER}
  db:
    image: postgres:15
    stop_signal: SIGINT
    environment:
      POSTGRES_PASSWORD: \${DB_PASSWORD}
    volumes: ['data:/var/lib/postgresql/data']
volumes:
  data:
`;

const serve = `#!/bin/sh
[ "$WORKERS" -gt 0 ] 2>/dev/null || { echo "WORKERS must be a number, not $WORKERS"; exit 1; }
mkdir -p /www; echo "$GREETING from $SENDER" >/www/index.html
echo "listening with $WORKERS workers"
trap exit TERM; httpd -f -p 80 -h /www & wait`;

export async function startUiCluster() {
  const cluster = await TestCluster.create({
    hosts: 4,
    engines: true,
    envs: ['prod', 'prod', 'prod', 'staging'],
    roles: [['main'], ['main'], ['main'], ['main']],
    daemonEnv: relaxedTimeouts,
  });
  const host = cluster.bed.host(0);
  await importImage(host, postgresImage, 'postgres:15');
  await makeImage(host, 'shop/web:1', { files: { '/bin/serve': serve }, command: ['/bin/serve'] });
  await host.mustExec(
    `set -e; cd /root
    openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=${uiDomain} -addext subjectAltName=DNS:${uiDomain} -keyout ui.key -out ui.pem
    trellis cert put ui ui.pem ui.key
    trellis site add ${uiDomain} --service trellis --lb main --tls ui --yes --confirm-env prod`,
    { timeoutMs: 120_000 },
  );
  const browser = await browserOn(
    cluster.bed,
    host,
    [],
    ['--host-resolver-rules=MAP staging.example.com 10.44.0.4, MAP *.example.com 10.44.0.1'],
  );
  const loginLink = async () =>
    `https://${uiDomain}/ui/${new URL((await cluster.json<{ url: string }>(0, ['ui'])).url).hash}`;
  return { cluster, browser, loginLink };
}
