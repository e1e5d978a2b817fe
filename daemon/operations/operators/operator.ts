/** Operations for logging in and out on this host, and for showing the current operator. */
import { z } from 'zod';
import { nameSchema } from '../../../crdt/records.ts';
import { asClusterError } from '../../errors.ts';
import { LoginThrottle } from '../../trust/limits.ts';
import { generatePassphrase } from '../../trust/operators.ts';
import { define, envParam, params } from '../define.ts';
import { refuseRemoved } from '../member-access.ts';
import { clusterOf } from '../cluster/lifecycle.ts';
import { describeLogin, loginLinkOperations } from './login-link.ts';
import { loginsOperations } from './logins.ts';
import type { Operation } from '../operation.ts';
import { shownOnce } from './operators.ts';
import type { OperatorDeps } from './operator-deps.ts';

export function operatorOperations(deps: OperatorDeps): readonly Operation[] {
  return [
    login(deps),
    enter(deps),
    ...loginLinkOperations(deps),
    ...loginsOperations(deps.lifecycle, deps.tokens),
    whoami(),
  ];
}

function login({ lifecycle, clock, tokens }: OperatorDeps): Operation {
  const throttle = new LoginThrottle(() => clock.monotonicMs());
  return define({
    group: 'operator',
    command: 'login',
    summary: 'Log in for up to 12 hours, on this host or over HTTPS to get a bearer token',
    access: 'public',
    privilege: 'none',
    isMutation: true,
    params: params({
      ...envParam,
      operator: nameSchema.optional(),
      passphrase: z.string().min(1).max(1_024),
    }),
    run: async ({ caller }, given) => {
      const cluster = clusterOf(lifecycle);
      refuseRemoved(cluster.node);
      const isRemote = caller.via !== 'socket';
      const from = {
        address: isRemote ? (caller.address ?? 'unknown') : null,
        operator: given.operator ?? '',
      };
      throttle.enter(from);
      const session = await cluster
        .login({
          operator: given.operator ?? null,
          passphrase: given.passphrase,
          isKept: !isRemote,
        })
        .catch((error: unknown) => {
          // Only a wrong passphrase counts toward the login rate limit.
          if (asClusterError(error).code !== 'LOGIN_REFUSED') throttle.refund(from);
          throw error;
        });
      throttle.succeeded(from);
      return { ...describeLogin(session), ...(isRemote ? { token: tokens.issue(session) } : {}) };
    },
  });
}

function enter({ lifecycle, clock, tokens }: OperatorDeps): Operation {
  const throttle = new LoginThrottle(() => clock.monotonicMs());
  return define({
    group: 'operator',
    command: 'enter',
    summary: 'Register as an operator with a code from `operator add` and your own passphrase',
    access: 'public',
    privilege: 'none',
    isMutation: true,
    params: params({
      ...envParam,
      code: z.string().min(1).max(200),
      passphrase: z.string().min(1).max(1_024).optional(),
    }),
    run: async ({ caller }, given) => {
      const cluster = clusterOf(lifecycle);
      refuseRemoved(cluster.node);
      const isRemote = caller.via !== 'socket';
      const from = { address: isRemote ? (caller.address ?? 'unknown') : null, operator: '' };
      throttle.enter(from);
      const passphrase = given.passphrase ?? generatePassphrase();
      const session = await cluster
        .enter({ code: given.code, passphrase, isKept: !isRemote })
        .catch((error: unknown) => {
          // Only a wrong invitation code counts toward the rate limit.
          if (asClusterError(error).code !== 'OPERATOR_CODE_REFUSED') throttle.refund(from);
          throw error;
        });
      throttle.succeeded(from);
      return {
        ...describeLogin(session),
        ...(isRemote ? { token: tokens.issue(session) } : {}),
        ...shownOnce(given.passphrase, passphrase),
      };
    },
  });
}

function whoami(): Operation {
  return define({
    group: 'operator',
    command: 'whoami',
    summary: 'Show the logged-in operator and when the login expires',
    access: 'viewer',
    privilege: 'none',
    isMutation: false,
    params: params({ ...envParam }),
    run: async ({ node, caller: { session, via } }) => {
      if (node !== null) refuseRemoved(node);
      return session === null
        ? { operator: null, session: null, expiresAt: null, via }
        : { ...describeLogin(session), via };
    },
  });
}
