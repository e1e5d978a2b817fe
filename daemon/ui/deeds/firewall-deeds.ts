/** The firewall actions that the web UI offers. */
import type { FirewallAnswer } from '../../operations/firewall/firewall-answers.ts';
import type { Deed } from './deed.ts';

export const policies: Readonly<Record<FirewallAnswer['policy'], string>> = {
  own: 'Ports that Trellis opened for members are closed to all others. Ports of other programs are left alone.',
  declared:
    'A service is closed to all but its balancers and the services that depend on it. Ports of other programs are left alone.',
  closed:
    'A service is closed to all but its balancers and the services that depend on it. Ports of other programs are closed, unless they are allowed or were in use when the host was closed.',
  off: 'Nothing is closed.',
};

export function setPolicy(policy: string, about: string): Deed {
  return {
    title: `Set the firewall of all hosts to ${policy}`,
    call: 'env/set',
    params: { key: 'firewall', value: [policy] },
    effects: [about],
    word: `Set to ${policy}`,
    done: `The firewall is set to ${policy}`,
  };
}

export function strike(host: string, port: string): Deed {
  return {
    title: `Close ${port} on ${host}`,
    call: 'firewall/strike',
    params: { host, port },
    effects: ['Nobody reaches the port from outside, and its connections are ended.'],
    word: `Close ${port}`,
    done: `${port} is struck out on ${host}`,
  };
}

export function allow(host: string, port: string): Deed {
  return {
    title: `Allow ${port} on ${host}`,
    call: 'firewall/allow',
    params: { host, port },
    effects: ['Everybody who reaches the host reaches the port.'],
    word: `Allow ${port}`,
    done: `${port} is allowed on ${host}`,
  };
}

/**
 * Confirms firewall rules that are on trial. If `isOnTrial` is false, the trial has expired and the action starts a new
 * one.
 */
export function keep(host: string, isOnTrial: boolean): Deed {
  return {
    title: isOnTrial ? `Keep the rules of ${host}` : `Try the rules of ${host} again`,
    call: 'firewall/keep',
    params: { host },
    hasNoPlan: true,
    about: [
      `While the rules are on trial, open a new SSH session to ${host}. Keep them only if that works: this page gets in whatever they say.`,
    ],
    word: isOnTrial ? 'Keep the rules' : 'Try again',
    done: `${host} has taken it up: its firewall shows how the rules stand`,
  };
}
