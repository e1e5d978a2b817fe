/**
 * The cgroup v1 freezer. A frozen process does not die from SIGKILL until it is thawed, but the signal is pending and
 * it never runs its own code again. Frozen processes cannot fork or exit, so the kernel's list is complete and no PID
 * in it can be reused in the meantime.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isNotFound } from '../../store/durable.ts';
import { ignoreGone, killBelow, processesIn } from './cgroup-processes.ts';
import { cgroupsOf, type Freezer } from './freezer.ts';

export class CgroupV1 implements Freezer {
  readonly closing = { name: 'freezer.state', value: 'FROZEN' };

  freeze(dir: string): void {
    writeFileSync(stateFile(dir), 'FROZEN');
  }

  thaw(dir: string): void {
    writeFileSync(stateFile(dir), 'THAWED');
  }

  /**
   * Thaws the cgroup and its descendants, including containers frozen by `docker pause`, because a killed process
   * cannot exit while it is frozen.
   */
  letDie(dir: string): void {
    for (const cgroup of cgroupsOf(dir)) {
      ignoreGone(() => {
        if (!isThawedHere(cgroup)) writeFileSync(stateFile(cgroup), 'THAWED');
      });
    }
  }

  /** The kernel reports FREEZING until all processes in the subtree have stopped, and then FROZEN. */
  isFrozen(dir: string): boolean {
    return readFileSync(stateFile(dir), 'latin1').trim() === 'FROZEN';
  }

  isThawed(dir: string): boolean {
    return readFileSync(stateFile(dir), 'latin1').trim() === 'THAWED';
  }

  kill(dir: string): void {
    killBelow(dir);
  }

  /**
   * Kills the processes and moves them to an unfrozen sibling cgroup, where they can die. One that cannot be moved dies
   * at the next thaw.
   */
  expel(dir: string): void {
    const place = dyingCgroup(dir);
    if (!existsSync(place)) mkdirSync(place);
    this.kill(dir);
    for (const cgroup of cgroupsOf(dir)) {
      for (const pid of processesIn(cgroup))
        if (pid > 0) ignoreGone(() => writeFileSync(join(place, 'cgroup.procs'), String(pid)));
    }
  }

  cleanUpExpelled(dir: string): boolean {
    try {
      rmdirSync(dyingCgroup(dir));
    } catch (error) {
      if (!isNotFound(error)) return false;
    }
    return true;
  }

  isPopulated(dir: string): boolean {
    return cgroupsOf(dir).some((cgroup) => processesIn(cgroup).length > 0);
  }
}

function dyingCgroup(dir: string): string {
  return `${dir}-dying`;
}

function stateFile(dir: string): string {
  return join(dir, 'freezer.state');
}

function isThawedHere(dir: string): boolean {
  return readFileSync(join(dir, 'freezer.self_freezing'), 'latin1').trim() === '0';
}
