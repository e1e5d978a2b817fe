/** The part of the account page that sets up the second factor, and lets admins require or reset it. */
import { useSignal } from '@preact/signals';
import type { TotpSetup, TotpStatus } from '../../answers/operator.ts';
import { callApi } from '../data/api.ts';
import { missingPermission } from '../data/permissions.ts';
import { useEditableList } from '../data/requests.ts';
import { CopyButton } from '../parts/copy-button.tsx';
import { bound, submitting, Select } from '../parts/forms.tsx';
import { Problem } from '../parts/status.tsx';
import { Card, Table } from '../parts/page.tsx';
import { Button } from '../parts/buttons.tsx';

export function SecondFactor({ operator }: { readonly operator: string }) {
  const { list, problem, change } = useEditableList(() => callApi('totp/status', {}));
  const [passphrase, code, recovery] = [useSignal(''), useSignal(''), useSignal('')];
  const made = useSignal<TotpSetup | null>(null);
  const own = list?.operators.find(({ name }) => name === operator);
  const isOn = own?.isEnabled === true;
  const submit = async (): Promise<void> => {
    const given = { passphrase: passphrase.value, code: code.value };
    if (isOn) {
      await callApi('totp/disable', given);
      recovery.value = '';
    } else if (made.value === null) {
      made.value = await callApi('totp/prepare', { passphrase: given.passphrase });
      return;
    } else {
      const { recoveryCodes } = await callApi('totp/enable', { ...given, setup: made.value.setup });
      recovery.value = recoveryCodes.join('\n');
    }
    [made.value, passphrase.value, code.value] = [null, '', ''];
  };
  return (
    <Card id="totp" title="Second factor" class="form">
      <p class="muted">
        {isOn
          ? `Your logins over HTTPS need a code. Recovery codes left: ${own.recoveryCodes}.`
          : 'Protect your logins over HTTPS with an authenticator app. You can then no longer use docker login.'}
      </p>
      <Problem text={problem} />
      {made.value !== null && <Secret {...made.value} />}
      {recovery.value !== '' && (
        <div role="status">
          <p>Keep these recovery codes. Each works once, and they will not be shown again.</p>
          <pre>{recovery}</pre>
          <CopyButton text={recovery.value} />
        </div>
      )}
      <form class="buttons" onSubmit={submitting(() => change(submit))}>
        <input
          type="password"
          aria-label="Your passphrase"
          placeholder="Passphrase"
          required
          {...bound(passphrase)}
        />
        {(isOn || made.value !== null) && (
          <input
            aria-label="Code"
            placeholder="Code"
            autocomplete="one-time-code"
            required
            {...bound(code)}
          />
        )}
        <button type="submit">{isOn ? 'Disable' : made.value ? 'Enable' : 'Set up'}</button>
      </form>
      {list !== null && missingPermission('admin') === undefined && (
        <Policy {...list} change={change} />
      )}
    </Card>
  );
}

function Secret({ secret, qr }: TotpSetup) {
  const cells = qr.flatMap((row, y) =>
    Array.from(row, (cell, x) => (cell === '1' ? `M${x} ${y}h1v1h-1z` : '')),
  );
  return (
    <>
      <p>
        Scan this with your app, or enter the key <code>{secret}</code>.
      </p>
      <svg
        role="img"
        aria-label="QR code"
        width="220"
        height="220"
        viewBox={`0 0 ${qr.length} ${qr.length}`}
      >
        <rect width="100%" height="100%" fill="white" stroke="none" />
        <path d={cells.join('')} fill="black" stroke="none" />
      </svg>
    </>
  );
}

interface PolicyProps extends TotpStatus {
  readonly change: (work: () => Promise<unknown>) => void;
}

function Policy({ required, operators, change }: PolicyProps) {
  const reset = (name: string): void => {
    if (confirm(`Remove the second factor of ${name}?`))
      change(() => callApi('totp/reset', { name }));
  };
  return (
    <>
      <label>
        Required for
        <Select
          value={required}
          choices={[
            ['off', 'Nobody'],
            ['admins', 'Admins'],
            ['all', 'All operators'],
          ]}
          onChange={(who) => change(() => callApi('totp/require', { who }))}
        />
      </label>
      <Table label="Second factors" rows={operators} by="name">
        {({ name, isEnabled, isRequired }) => ({
          Operator: <b>{name}</b>,
          'Second factor': isEnabled ? 'On' : isRequired ? 'Off; cannot log in over HTTPS' : 'Off',
          Actions: (
            <Button disabled={!isEnabled} onClick={() => reset(name)}>
              Reset
            </Button>
          ),
        })}
      </Table>
    </>
  );
}
