/** Mock applications with the awkward behavior of some public ones, for Compose files that depend on it. */
import type { Kind } from './kinds.ts';

const store = { ports: [5432], data: ['/data'], runsAs: 'postgres' } satisfies Partial<Kind>;

export const traps: Readonly<Record<string, Kind>> = {
  store: { ...store, images: ['demo/store:1', 'demo/store:2'] },
  /** A database that starts responding only after a client has tried to connect three times. */
  'slow-store': {
    ...store,
    images: ['demo/slow-store:latest'],
    begin: `
      httpd -f -p 5431 -h $home &
      until [ "$(grep -c knock /data/kept)" -ge 3 ]; do sleep 0.5; done`,
  },
  /** An application that exits if its database is not responding yet. */
  impatient: {
    images: ['demo/impatient:latest'],
    entrypoint: ['/bin/stand-in'],
    data: ['/files'],
    begin: `
      [ "$*" != never ] || fail 'will never work'
      timeout 2 wget -q -O- 'http://db:5431/cgi-bin/keep?knock' || echo 'nobody is there yet'`,
    reaches: 'http://db:5432',
    exitsWithoutDependency: true,
  },
  /** A job that reports that it is ready, and exits a few seconds later. */
  job: {
    images: ['demo/job:latest'],
    data: ['/certs'],
    begin: 'sleep 1; echo yes >/certs/ready; hostname >>/certs/starts; sleep 4; exit 0',
  },
  node: { images: ['demo/node:latest'], data: ['/certs'], reads: '/certs/ready' },
  dns: { images: ['demo/dns:latest'], ports: [53] },
  /** An application that connects to the host in $PEER, if that is set. */
  app: { images: ['demo/app:latest'], ports: [80], reaches: '${PEER:+http://$PEER}' },
  'only-as-pid-1': { images: ['demo/only-as-pid-1:latest'], ports: [8123], isFirst: true },
  vpn: { images: ['demo/vpn:latest'] },
  web: { images: ['demo/web:latest'], ports: [8080] },
  agent: { images: ['demo/agent:latest'], needs: ['KEY'], reads: '/var/run/docker.sock' },
};
