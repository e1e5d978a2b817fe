/** The Upgrade view: the build of each host, and the progress of the latest upgrade. */
import { useSignal } from '@preact/signals';
import { confirmAction, notice, type Action } from '../../../daemon/ui/actions/action.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Field } from '../../../daemon/ui/parts/forms.tsx';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { Badge } from '../../../daemon/ui/parts/status.tsx';
import { DataTable, Row } from '../../../daemon/ui/parts/data-table.tsx';
import { Dialog } from '../../../daemon/ui/parts/dialog.tsx';
import { Reason } from '../../../daemon/ui/parts/messages.tsx';
import { isOpen, type UpgradeStatus } from '../answers.ts';
import { PageHead } from '../../../daemon/ui/parts/page.tsx';

const pollIntervalMs = 2_000;
const columns = ['Host', 'Build', 'Installation', 'Target', 'Status', 'Details'];

const badges = {
  unchanged: { tone: 'idle', label: 'Unchanged' },
  preparing: { tone: 'warn', label: 'Preparing' },
  waiting: { tone: 'idle', label: 'Waiting' },
  switching: { tone: 'warn', label: 'Switching' },
  observing: { tone: 'warn', label: 'Observing' },
  done: { tone: 'ok', label: 'Done' },
  failed: { tone: 'bad', label: 'Failed' },
} as const;

function confirm(word: string, command: string, done: string, params: Action['params'] = {}): void {
  confirmAction({
    title: word,
    call: `upgrade/${command}`,
    params,
    word,
    done,
    isToldInLines: true,
  });
}

export default function Upgrade() {
  const polled = usePolled<UpgradeStatus>('upgrade/status', {}, pollIntervalMs, notice.value?.text);
  const isStarting = useSignal(false);
  return (
    <>
      <PageHead title="Upgrade" of={polled}>
        <Button label="Upgrade hosts" onClick={() => (isStarting.value = true)} />
      </PageHead>
      {polled.data !== null && <Progress status={polled.data} />}
      {isStarting.value && <StartDialog onClose={() => (isStarting.value = false)} />}
    </>
  );
}

interface ButtonProps {
  readonly label: string;
  readonly needs?: 'admin' | 'operator';
  readonly onClick: () => void;
}

function Button({ label, needs = 'admin', onClick }: ButtonProps) {
  const missing = missingPermission(needs);
  return (
    <button type="button" disabled={missing !== undefined} title={missing} onClick={onClick}>
      {label}
    </button>
  );
}

function Progress({ status }: { readonly status: UpgradeStatus }) {
  const { id, state, summary, todo, hosts } = status;
  return (
    <section class="card">
      <Reason text={summary} todo={todo} />
      <DataTable label="Builds of the hosts" columns={columns}>
        {hosts.map((host) => (
          <Row
            key={host.name}
            cells={[
              host.name,
              <>
                {host.build}
                {host.previous !== null && <small>Previous: {host.previous}</small>}
              </>,
              host.installedBy ?? 'unknown',
              host.target,
              host.target !== null && <Badge {...badges[host.state]} />,
              host.details !== '' && <Reason text={host.details} />,
            ]}
          />
        ))}
      </DataTable>
      <div class="buttons">
        {state === 'awaiting-approval' && (
          <Button
            label="Approve"
            needs="operator"
            onClick={() => confirm('Approve upgrade', 'approve', 'Approved the upgrade', { id })}
          />
        )}
        {(isOpen(status) || state === 'failed') && (
          <Button
            label="Cancel upgrade"
            onClick={() => confirm('Cancel upgrade', 'cancel', 'Canceled the upgrade')}
          />
        )}
        {!isOpen(status) && hosts.some((host) => host.state === 'done') && (
          <Button
            label="Roll back"
            onClick={() => confirm('Roll back', 'rollback', 'Requested the rollback')}
          />
        )}
      </div>
    </section>
  );
}

function StartDialog({ onClose }: { readonly onClose: () => void }) {
  const [release, bundle, hosts] = [useSignal(''), useSignal(''), useSignal('')];
  const submit = (event: Event): void => {
    event.preventDefault();
    onClose();
    const names = hosts.value.split(/[\s,]+/).filter((name) => name !== '');
    confirm('Start upgrade', 'start', 'Requested the upgrade', {
      ...(names.length === 0 ? { all: true } : { hosts: names }),
      ...(release.value.trim() !== '' && { release: release.value.trim() }),
      to: bundle.value.trim() === '' ? [] : [bundle.value.trim()],
    });
  };
  return (
    <Dialog title="Upgrade hosts" onClose={onClose}>
      <form onSubmit={submit}>
        <Field label="Release" text={release} hint="A published version to download, or latest" />
        <Field
          label="Bundle"
          text={bundle}
          hint="Or the path of a bundle on the host that serves this page. Leave both empty for the build that this host runs"
        />
        <Field label="Hosts" text={hosts} hint="Leave empty for all hosts" />
        <div class="buttons">
          <button type="submit" class="main">
            Show plan
          </button>
        </div>
      </form>
    </Dialog>
  );
}
