/** Points this host's resolver and time client at the environment's servers. It writes only drop-in files. */
import { existsSync } from 'node:fs';
import { chmod, mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { hostError } from '../../shared/host-error.ts';
import { readText, writeIfChanged, mustRunTool, runTool } from '../../../daemon/sdk/system.ts';

interface DropIn {
  readonly path: string;
  readonly unit: string;
}

const resolved = { path: '/etc/systemd/resolved.conf.d/trellis.conf', unit: 'systemd-resolved' };
const timesyncd = { path: '/etc/systemd/timesyncd.conf.d/trellis.conf', unit: 'systemd-timesyncd' };
const chrony = { path: '/etc/chrony/sources.d/trellis.sources', unit: 'chrony' };

/** The units whose last restart failed. */
const failedUnits = new Set<string>();

/** Sends the queries for `domain` to these servers. Rejects with CONFLICT if that needs a manual change. */
export async function useDns(addresses: readonly string[], domain: string): Promise<void> {
  if (addresses.length === 0) return await placeDropIn(resolved, []);
  if (await isInUse(resolved))
    return await placeDropIn(resolved, [
      '[Resolve]',
      `DNS=${addresses.join(' ')}`,
      `Domains=~${domain}`,
    ]);
  if (await mentions(['/etc/resolv.conf'], addresses)) return;
  throw hostError(
    "this host does not use the environment's DNS server, because it does not run systemd-resolved",
    `put \`nameserver ${addresses[0]}\` first in /etc/resolv.conf, or in the settings that generate this file`,
  );
}

/** Synchronizes the clock with these servers. Rejects with CONFLICT if that needs a manual change. */
export async function useTime(addresses: readonly string[]): Promise<void> {
  if (addresses.length === 0) {
    await placeDropIn(chrony, []);
    return await placeDropIn(timesyncd, []);
  }
  const lines = addresses.map((address) => `server ${address} iburst prefer`);
  if (existsSync(dirname(chrony.path)) && (await isInUse(chrony)))
    return await placeDropIn(chrony, lines);
  if (await isInUse(timesyncd))
    return await placeDropIn(timesyncd, ['[Time]', 'NTP=', `NTP=${addresses.join(' ')}`]);
  const files = ['chrony.conf', 'chrony/chrony.conf', 'ntp.conf', 'ntpsec/ntp.conf'];
  const paths = files.map((name) => `/etc/${name}`);
  if (await mentions(paths, addresses)) return;
  throw hostError(
    "this host does not use the environment's time server, because it has no time client that Trellis can configure",
    `enable systemd-timesyncd, or add \`${lines[0]}\` to the configuration of chrony or ntpd`,
  );
}

export async function isInUse({ unit }: Pick<DropIn, 'unit'>): Promise<boolean> {
  return (await runTool('systemctl', ['is-enabled', '--quiet', unit])).code === 0;
}

async function mentions(paths: readonly string[], addresses: readonly string[]): Promise<boolean> {
  const text = (await Promise.all(paths.map(readText))).join('\n');
  return [...text.matchAll(/^\s*(?:name)?server\s+(\S+)/gm)].some(([, one]) =>
    addresses.includes(one!),
  );
}

/** Writes a drop-in, or removes it if there are no lines. */
export async function placeDropIn({ path, unit }: DropIn, lines: readonly string[]): Promise<void> {
  const isRetry = failedUnits.has(unit);
  if (lines.length === 0) {
    if (!existsSync(path) && !isRetry) return;
    await rm(path, { force: true });
    // The unit may have been uninstalled since.
    if (!(await isInUse({ unit }))) return;
  } else {
    // The services do not run as root, so the modes must not depend on the daemon's umask.
    if ((await mkdir(dirname(path), { recursive: true })) !== undefined)
      await chmod(dirname(path), 0o755);
    const text = `# Written by Trellis.\n${lines.join('\n')}\n`;
    if (!(await writeIfChanged(path, text, 0o644)) && !isRetry) return;
  }
  // Without this, several changes in a row would exceed systemd's start limit and leave the service stopped.
  await runTool('systemctl', ['reset-failed', unit]);
  failedUnits.add(unit);
  // A failed restart leaves the unit stopped, and `try-restart` would skip it.
  await mustRunTool('systemctl', [isRetry ? 'restart' : 'try-restart', unit]);
  failedUnits.delete(unit);
}
