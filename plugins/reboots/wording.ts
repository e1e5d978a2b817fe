/** Describes reboots and refused boots to operators. */
import { count } from '../../crdt/listed.ts';
import type { Alarm, Reboot } from './protocol/records.ts';
import type { ReleaseStatus } from './protocol/rules.ts';
import { utcSecond } from '../../daemon/base/timestamps.ts';

export function rebootText({ atMs, isClean }: Reboot): string {
  return `at ${utcSecond(atMs)} ${isClean ? 'after' : 'without'} a clean shutdown`;
}

export function problemText(name: string, reason: Alarm['reason']): string {
  return {
    'second-key': `${name} requested its secrets a second time without rebooting`,
    'older-boot': `${name} requested its secrets with an outdated boot, so it was restored from a snapshot or runs twice`,
    'other-network': `${name} rebooted in another network`,
  }[reason];
}

/** Explains why a host gets no secrets, and what the operator should do. Returns null if nothing is withheld. */
export function withheldText(
  name: string,
  { withheld, alarm, reboots }: ReleaseStatus,
): { readonly text: string; readonly todo: string } | null {
  const ack = `run \`trellis host ack ${name}\``;
  const last = reboots.at(-1);
  if (alarm !== null) {
    const cause = {
      'second-key': `/run/trellis was wiped on ${name}`,
      'older-boot': `you restored ${name} and no other copy is running`,
      'other-network': `you moved ${name}`,
    }[alarm.reason];
    return {
      text: `${problemText(name, alarm.reason)} (${utcSecond(alarm.atMs)}); nothing was released`,
      todo: `if ${cause}, ${ack}; otherwise run \`trellis host remove ${name} --force\` and reinstall it`,
    };
  }
  if (withheld === 'disabled' && last !== undefined)
    return {
      text: `${name} is disabled and gets no secrets after ${count(reboots.length, 'unexpected reboot')}, most recently ${rebootText(last)}`,
      todo: `${ack} if the cause is known`,
    };
  if (withheld === null) return null;
  return {
    text: `${name} has rebooted and gets no secrets until an operator approves, because \`release\` is \`ask\``,
    todo: `${ack} to release them`,
  };
}

/** Like `withheldText`, as one sentence. */
export function refusalText(name: string, release: ReleaseStatus): string | null {
  const words = withheldText(name, release);
  return words === null ? null : `${words.text}: ${words.todo}`;
}
