/**
 * The login form. If the session expires while the page is open, the form appears as a dialog and the view behind it
 * keeps its state.
 */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { isRedeemingCode, loginCodeError } from '../data/url-fragment.ts';
import { ApiError, callApi } from '../data/api.ts';
import { begin, hasEnded, lastOperator } from '../data/session.ts';
import { focus } from '../parts/view-focus.ts';
import { Problem } from '../parts/status.tsx';
import { bound, submitting, Field } from '../parts/forms.tsx';
import { lazy } from '../parts/lazy.tsx';
import { pluginPages } from '../../../plugins/generated/ui.ts';
import { useRequest } from '../data/requests.ts';
import { Mark } from './mark.tsx';

const otherLogins = pluginPages.flatMap(({ inLoginForm }) =>
  inLoginForm ? lazy(inLoginForm) : [],
);

function useLogin() {
  const code = useSignal('');
  const needsCode = useSignal(false);
  const operator = useSignal(lastOperator());
  const passphrase = useSignal('');
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  const submit = async (): Promise<void> => {
    isBusy.value = true;
    problem.value = null;
    loginCodeError.value = null;
    const name = operator.value.trim();
    try {
      const given = { passphrase: passphrase.value, ...(name === '' ? {} : { operator: name }) };
      begin(await callApi('operator/login', { ...given, code: code.value }));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      code.value = '';
      needsCode.value = error.code === 'TOTP_REQUIRED' || error.code === 'TOTP_REFUSED';
      if (error.code === 'TOTP_REQUIRED') return;
      const isNameless = error.code === 'INVALID' && name === '';
      problem.value = isNameless
        ? 'This cluster has several operators. Enter your operator name.'
        : error.message;
      if (!needsCode.value) passphrase.value = '';
    } finally {
      isBusy.value = false;
    }
  };
  return { operator, passphrase, code, needsCode, problem, isBusy, submit };
}

export function Login() {
  const { operator, passphrase, code, needsCode, problem, isBusy, submit } = useLogin();
  const Around = hasEnded.value ? LoginDialog : LoginPage;
  return (
    <Around>
      <form class="card" onSubmit={submitting(submit)} aria-labelledby="login">
        <p class="brand">
          <Mark />
          <b>Trellis</b>
        </p>
        <h1 id="login">{hasEnded.value ? 'Session ended' : `Log in to ${location.hostname}`}</h1>
        {hasEnded.value && <p>Log in again to continue. Your unsaved input has been kept.</p>}
        <Problem text={problem.value ?? loginCodeError.value} />
        <label>
          Operator
          <input
            name="username"
            autocomplete="username"
            autocapitalize="none"
            spellcheck={false}
            placeholder="Optional if there is only one"
            {...bound(operator)}
          />
        </label>
        <label>
          Passphrase
          <input
            name="password"
            type="password"
            autocomplete="current-password"
            required
            {...bound(passphrase)}
          />
        </label>
        {needsCode.value && (
          <label>
            Authenticator or recovery code
            <input ref={focus} autocomplete="one-time-code" required {...bound(code)} />
          </label>
        )}
        <button type="submit" class="main" disabled={isBusy.value || isRedeemingCode.value}>
          {isBusy.value || isRedeemingCode.value ? 'Logging in…' : 'Log in'}
        </button>
        {otherLogins.map((Other, index) => (
          <Other key={index} />
        ))}
        <p class="muted">
          No passphrase? Run <code>trellis ui</code> on any host to get a one-time login link.
        </p>
      </form>
    </Around>
  );
}

/** The page behind an invitation link, on which a new operator chooses their passphrase. */
export function Enrollment({ code }: { readonly code: string }) {
  const [passphrase, repeated] = [useSignal(''), useSignal('')];
  const { problem, isBusy, attempt } = useRequest();
  const enroll = async (): Promise<void> => {
    begin(await callApi('operator/enter', { code, passphrase: passphrase.value }));
    location.reload();
  };
  const isSame = repeated.value === passphrase.value;
  return (
    <LoginPage>
      <form class="card" onSubmit={submitting(() => attempt(enroll))}>
        <h1>Choose your passphrase</h1>
        <Problem text={problem.value} />
        <Field label="Passphrase" text={passphrase} isPassword />
        <Field
          label="Repeat it"
          text={repeated}
          isPassword
          hint={isSame ? '' : 'Both entries must match'}
        />
        <button type="submit" class="main" disabled={isBusy.value || !isSame}>
          Create account
        </button>
      </form>
    </LoginPage>
  );
}

function LoginPage({ children }: { readonly children: ComponentChildren }) {
  return (
    <div class="login" role="main">
      {children}
    </div>
  );
}

/** Shows the login form as a modal dialog, and restores the previous focus when it closes. */
function LoginDialog({ children }: { readonly children: ComponentChildren }) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const before = document.activeElement;
    element.current?.showModal();
    return () => {
      if (before instanceof HTMLElement) before.focus();
    };
  }, []);
  return (
    <dialog
      ref={element}
      class="over"
      aria-labelledby="login"
      onCancel={(event) => event.preventDefault()}
      onClose={() => element.current?.showModal()}
    >
      {children}
    </dialog>
  );
}
