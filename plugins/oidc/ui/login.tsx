/** Offers single sign-on in the login form, and completes it when the issuer sends the browser back. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { formatRights } from '../../../daemon/ui/parts/format.ts';
import type { GroupMapping } from '../commands.ts';
import { page as basePath } from '../../../daemon/ui/data/base-path.ts';
import { begin } from '../../../daemon/ui/data/session.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import { go } from '../../../daemon/ui/route.ts';
import { retryUntilSuccess, useAbortable, useRequest } from '../../../daemon/ui/data/requests.ts';
import { Problem } from '../../../daemon/ui/parts/status.tsx';

interface Attempt {
  readonly secret: string;
  /** The page that the person wanted to see. */
  readonly returnTo: string;
  readonly group?: string | undefined;
}

const place = 'trellis.oidc';
const redirectUri = `${location.origin}${basePath}login`;

function storedAttempt(): Attempt | null {
  return JSON.parse(sessionStorage.getItem(place) ?? 'null') as Attempt | null;
}

function newSecret(): string {
  const bytes = [...crypto.getRandomValues(new Uint8Array(32))];
  return bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('');
}

async function start(group?: string): Promise<void> {
  const attempt: Attempt = { secret: newSecret(), returnTo: location.href, group };
  const { url } = await callApi('oidc/start', { secret: attempt.secret, redirectUri });
  sessionStorage.setItem(place, JSON.stringify(attempt));
  location.assign(url);
}

/** Returns the groups to choose from, if the person is not logged in yet. */
async function finish(): Promise<readonly GroupMapping[]> {
  // Without an attempt of this tab, the host refuses the response for its state.
  const { secret, group, returnTo } = storedAttempt() ?? {
    secret: newSecret(),
    returnTo: basePath,
  };
  const url = location.href;
  sessionStorage.removeItem(place);
  go(returnTo, { isReplaced: true });
  const answer = await callApi('oidc/finish', {
    secret,
    url,
    ...(group !== undefined && { group }),
  });
  if ('choices' in answer) return answer.choices;
  begin({ ...answer, isSingleSignOn: true });
  return [];
}

export default function SingleSignOn() {
  const issuer = useSignal<string | null>(null);
  const choices = useSignal<readonly GroupMapping[]>([]);
  const { problem, isBusy, attempt } = useRequest();
  // `useAnswer` would make no request after a session has ended.
  useAbortable(async (signal) => {
    const offer = await retryUntilSuccess(() => callApi('oidc/offer', {}, { signal }), signal);
    issuer.value = offer?.issuer ?? null;
  }, []);
  useEffect(() => {
    if (location.href.startsWith(`${redirectUri}?`))
      void attempt(async () => void (choices.value = await finish()));
  }, []);
  const button = (label: string, group?: string) => (
    <button
      key={label}
      type="button"
      disabled={isBusy.value}
      onClick={() => attempt(() => start(group))}
    >
      {label}
    </button>
  );
  return (
    <>
      {problem.value !== null && <Problem text={problem.value} />}
      {choices.value.length > 0 && <p>You are in several groups. Choose one for this login.</p>}
      {choices.value.map(({ group, rights }) => button(`${group}: ${formatRights(rights)}`, group))}
      {issuer.value !== null &&
        choices.value.length === 0 &&
        button(`Continue with ${issuer.value}`)}
    </>
  );
}
