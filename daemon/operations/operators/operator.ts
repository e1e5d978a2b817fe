/** Operations for logging in and out on this host, and for showing the current operator. */
import { z } from 'zod';
import { asClusterError, ClusterError, type ErrorCode } from '../../base/errors.ts';
import { LoginThrottle } from '../../trust/limits.ts';
import { generatePassphrase } from '../../trust/operators.ts';
import { handle } from '../handle.ts';
import { sessionOf, type Operation } from '../operation.ts';
import { clusterOf, type ClusterAccess, type Lifecycle } from '../cluster/lifecycle.ts';
import { loginsOperations, type TokenIssuer } from './logins.ts';
import { shownOnce, passphraseParam } from './operators.ts';
import { clusterCommands } from '../../commands/core/cluster.ts';
import { operatorCommands } from '../../commands/core/operators.ts';
import type { EditSession } from '../../node-api.ts';
import type { LoginAnswer } from '../../answers/operator.ts';
import { linkMsMax, LoginLinks } from '../../trust/login-links.ts';
import { isoTime } from '../../base/format-time.ts';
import type { Clock } from '../../base/ports.ts';
import { CodeVerifier } from '../../trust/second-factor.ts';
import { loginWithCode, remindOfTotp, totpOperations } from './totp.ts';
import { permissionRows } from './permission-list.ts';
import { hex } from '../../../crdt/ids.ts';
import type { Caller } from '../../trust/caller.ts';
import { refuseRemoved } from '../../member/self.ts';

export interface OperatorDeps {
  readonly lifecycle: Lifecycle;
  readonly clock: Clock;
  /** Issues the bearer tokens of the HTTPS API (see `api/tokens.ts`). */
  readonly tokens: TokenIssuer;
}

export function operatorOperations(deps: OperatorDeps): readonly Operation[] {
  const links = new LoginLinks(deps.clock);
  const codes = new CodeVerifier(deps.clock);
  const logIn = throttledLogin(deps, 'LOGIN_REFUSED');
  const enter = throttledLogin(deps, 'OPERATOR_CODE_REFUSED');
  return [
    handle(clusterCommands.login, {
      params: { passphrase: passphraseParam },
      run: ({ caller }, { operator = null, passphrase, code }) =>
        logIn(caller, operator ?? '', (cluster, isKept) =>
          isKept
            ? cluster.login({ operator, passphrase, isKept })
            : loginWithCode(cluster, codes, { operator, passphrase, code }),
        ),
    }),
    handle(operatorCommands['operator enter'], {
      params: { code: z.string().min(1).max(200), passphrase: passphraseParam.optional() },
      run: async (context, { code, passphrase: given }) => {
        const passphrase = given ?? generatePassphrase();
        const answer = await enter(context.caller, '', (cluster, isKept) =>
          cluster.enter({ code, passphrase, isKept }),
        );
        remindOfTotp(context, clusterOf(deps.lifecycle), answer.operator);
        return { ...answer, ...shownOnce(given, passphrase) };
      },
    }),
    link(deps, links),
    redeem(deps, links),
    ...totpOperations(deps.lifecycle, codes),
    ...loginsOperations(deps.lifecycle, deps.tokens),
    handle(clusterCommands.whoami, ({ node, caller: { session, via } }) => {
      if (node !== null) refuseRemoved(node);
      if (session === null) return { operator: null, session: null, expiresAt: null, via };
      if (node === null || via !== 'https') return { ...describeLogin(session), via };
      const { roster } = clusterOf(deps.lifecycle);
      const own = roster
        .operators()
        .filter(({ name }) => name === (session.account ?? session.operator));
      const rights = permissionRows(
        own.flatMap(({ publicKey }) => roster.rightsOf(hex(publicKey))),
      );
      return { ...describeLogin(session), via, env: node.homeEnv, rights };
    }),
  ];
}

/**
 * Returns a function that runs a login attempt under a rate limit of its own. Only attempts that fail with `wrongSecret`
 * count toward the limit. A login over the local socket is stored on this host, and any other gets a token.
 */
function throttledLogin({ lifecycle, clock, tokens }: OperatorDeps, wrongSecret: ErrorCode) {
  const throttle = new LoginThrottle(() => clock.monotonicMs());
  return async (
    caller: Caller,
    operator: string,
    attempt: (cluster: ClusterAccess, isKept: boolean) => Promise<EditSession>,
  ): Promise<LoginAnswer> => {
    const cluster = clusterOf(lifecycle);
    refuseRemoved(cluster.node);
    const isRemote = caller.via !== 'socket';
    const from = { address: isRemote ? (caller.address ?? 'unknown') : null, operator };
    throttle.enter(from);
    const session = await attempt(cluster, !isRemote).catch((error: unknown) => {
      if (asClusterError(error).code !== wrongSecret) throttle.refund(from);
      throw error;
    });
    throttle.succeeded(from);
    return { ...describeLogin(session), ...(isRemote ? { token: tokens.issue(session) } : {}) };
  };
}

/** Creates a one-time login link through the local socket, for the web UI to redeem. */
function link({ lifecycle }: OperatorDeps, links: LoginLinks): Operation {
  return handle(clusterCommands.ui, (context) => {
    const cluster = clusterOf(lifecycle);
    refuseRemoved(cluster.node);
    const session = sessionOf(context, 'creating a login link');
    const { addresses, fingerprint } = cluster.webPage();
    const code = links.make(cluster.roster.session(session.id)?.loginKey ?? '');
    // The code goes in the URL fragment, which browsers do not send, so it appears in no request or log.
    const urls = addresses.map((address) => `https://${address}/ui/#code=${code}`);
    return {
      url: urls[0] ?? '',
      urls,
      operator: session.operator,
      expiresAt: isoTime(context.clock.wallMs() + linkMsMax),
      fingerprint,
    };
  });
}

function redeem({ lifecycle, clock, tokens }: OperatorDeps, links: LoginLinks): Operation {
  const throttle = new LoginThrottle(() => clock.monotonicMs());
  return handle(clusterCommands['operator redeem'], {
    params: { code: z.string().min(1).max(200) },
    run: ({ caller }, { code }) => {
      const cluster = clusterOf(lifecycle);
      refuseRemoved(cluster.node);
      const address = caller.address ?? null;
      // Rate-limit only by client address, which is enough because login codes cannot be guessed. That way clients at
      // other addresses cannot lock anyone out.
      const from = { address, operator: address ?? '' };
      throttle.enter(from);
      const loginKey = links.take(code);
      const session = loginKey === null ? null : cluster.openBrowserSession(loginKey);
      if (session === null) {
        const reason =
          loginKey === null
            ? 'it was already used, is older than 10 minutes, or was created on another host'
            : 'the login that created it is no longer valid';
        throw new ClusterError('LOGIN_LINK_REFUSED', { reason });
      }
      throttle.succeeded(from);
      return { ...describeLogin(session), token: tokens.issue(session) };
    },
  });
}

export function describeLogin({ id, operator, expiresAtWallMs }: EditSession): LoginAnswer {
  return { operator, session: id, expiresAt: isoTime(expiresAtWallMs) };
}
