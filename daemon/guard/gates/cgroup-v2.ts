/**
 * The cgroup v2 freezer. SIGKILL takes effect on frozen processes immediately, and `cgroup.events` covers the whole
 * subtree.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { killBelow } from './cgroup-processes.ts';
import type { Freezer } from './freezer.ts';

export class CgroupV2 implements Freezer {
  readonly closing = { name: 'cgroup.freeze', value: '1' };

  freeze(dir: string): void {
    writeFileSync(join(dir, 'cgroup.freeze'), '1');
  }

  thaw(dir: string): void {
    writeFileSync(join(dir, 'cgroup.freeze'), '0');
  }

  isFrozen(dir: string): boolean {
    return eventOf(dir, 'frozen') === '1';
  }

  isThawed(dir: string): boolean {
    return eventOf(dir, 'frozen') === '0';
  }

  /**
   * Kills in two ways. `cgroup.kill` also catches concurrent forks, but requires Linux 5.14 and may skip a process
   * whose main thread has exited. The individual kills come first, while the frozen processes still own their PIDs.
   */
  kill(dir: string): void {
    killBelow(dir);
    const all = join(dir, 'cgroup.kill');
    if (existsSync(all)) writeFileSync(all, '1');
  }

  letDie(): void {
    // In cgroup v2, killed processes exit even while frozen.
  }

  expel(dir: string): void {
    this.kill(dir);
  }

  cleanUpExpelled(): boolean {
    return true;
  }

  isPopulated(dir: string): boolean {
    return eventOf(dir, 'populated') === '1';
  }
}

function eventOf(dir: string, name: string): string | null {
  const text = readFileSync(join(dir, 'cgroup.events'), 'latin1');
  return new RegExp(`^${name} (\\d)$`, 'm').exec(text)?.[1] ?? null;
}
