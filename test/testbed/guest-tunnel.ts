/**
 * Runs in a network namespace of the emulated machine: `create N` sets up the tunnel of host N, and `reset 1` recreates
 * the peers of host 1, which relays between hosts 2 and 3. `probe 2` measures the path to host 3.
 */
import { mkdirSync } from 'node:fs';
import { Device } from '../../plugins/network/host/device.ts';
import { pathMtu } from '../../plugins/network/host/probe.ts';
import { networksOf } from '../../plugins/network/host/scripts.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

const [action, self] = [process.argv[2], Number(process.argv[3])];
const context = {
  clock: { monotonicMs: Date.now, wallMs: Date.now },
  log: console,
  requestReconcile: () => undefined,
};
const deviceOf = (n: number) =>
  new Device(
    { hostId: `000000${n}`, seed: Buffer.of(n) },
    { stateDir: `/root/h${n}`, runDir: `/run/h${n}` },
    context,
  );
const others = [1, 2, 3].filter((n) => n !== self);
const peers = others.map((n) => ({
  key: deviceOf(n).publicKey,
  address: `10.212.0.${n}`,
  endpoint: n === 1 ? `10.44.${self}.1:7442` : null,
  allowed: (self === 1 ? [n] : n === 1 ? others : [])
    .flatMap((one) => networksOf(`10.212.0.${one}`))
    .toSorted()
    .join(),
}));
const config = { address: `10.212.0.${self}`, mtu: 1_420, peers };
const device = deviceOf(self);
const alive = setInterval(() => undefined, 1_000);
if (action === 'create') {
  mkdirSync(`/root/h${self}`);
  await device.save(config);
  await device.create();
}
const live = (await device.read())!;
if (action === 'reset')
  await device.setPeers(config, live, new Map(peers.map(({ key }) => [key, undefined])));
const mtu =
  action === 'probe' ? await pathMtu(new Timers(systemClock), '10.212.0.3', config.mtu) : null;
console.log(
  JSON.stringify({
    driver: device.driver,
    handshakes: peers.map(({ key }) => live.get(key)!.hasHandshake),
    mtu,
  }),
);
clearInterval(alive);
