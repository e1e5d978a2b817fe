/** Turns the credentials of `docker login`, which come with every request, into an operator's session. */
import type { SessionId } from '../../crdt/ids.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { Exchange } from '../../daemon/api/mount.ts';
import { hashToken, randomToken } from '../../daemon/trust/text-forms.ts';
import { parseToken } from '../../daemon/trust/token-text.ts';
import { totpRequirement } from '../../daemon/trust/second-factor.ts';
import { callOf } from '../../daemon/commands/call.ts';

/** Checking a passphrase is slow, so its result is used for this long. */
const reuseMs = 600_000;

type Login = Promise<{ readonly session: SessionId }>;

/** The returned function resolves to null without credentials, and rejects as `login` does. */
export function basicLogins({ member, timers }: HostContext) {
  const salt = randomToken(16);
  const recent = new Map<string, { hash: string; login: Login }>();
  return async ({ request, address, bus, countLogin }: Exchange) => {
    const encoded = /^Basic (.+)$/i.exec(request.headers.authorization ?? '')?.[1] ?? '';
    const [, operator, passphrase] =
      /^([^:]+):(.+)$/.exec(Buffer.from(encoded, 'base64').toString()) ?? [];
    if (operator === undefined || passphrase === undefined) return null;
    if (parseToken(passphrase) !== null) return member.tokens.sessionOf(passphrase);
    // A new passphrase or second factor is a new record, which ends the reuse.
    const records = member.roster.operators().filter(({ name }) => name === operator);
    const state = JSON.stringify([records, totpRequirement(member.node.reader('cluster'))]);
    const [key, hash] = [`${address} ${operator}`, hashToken(salt + state + passphrase)];
    const known = recent.get(key);
    const session = known?.hash === hash && member.sessions.get((await known.login).session);
    if (session) return session;
    countLogin();
    const call = callOf('operator/login', { operator, passphrase });
    const login = bus.run(call, { via: 'https', session: null, address }) as Login;
    // A wrong passphrase replaces the entry too. Otherwise guesses could be compared with it without any rate limit.
    recent.set(key, { hash, login });
    const forget = (): void => void recent.delete(key);
    login.then(() => timers.after(reuseMs, forget), forget);
    return member.sessions.get((await login).session);
  };
}
