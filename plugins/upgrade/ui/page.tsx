/** The Upgrade view: the build of each host, and the progress of the latest upgrade. */
import { useSignal } from '@preact/signals';
import { isOpen, type UpgradeStatus } from '../answers.ts';
import { ActionButton, AdminAction, AdminButton } from '../../../daemon/ui/parts/buttons.tsx';
import { ActionForm, Field, optionalText, splitItems } from '../../../daemon/ui/parts/forms.tsx';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Badge, Reason } from '../../../daemon/ui/parts/status.tsx';
import { PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import type { Operation } from '../../../daemon/ui/data/api.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';

const pollIntervalMs = 2_000;

const badges = {
  unchanged: { tone: 'idle', label: 'Unchanged' },
  preparing: { tone: 'warn', label: 'Preparing' },
  waiting: { tone: 'idle', label: 'Waiting' },
  switching: { tone: 'warn', label: 'Switching' },
  observing: { tone: 'warn', label: 'Observing' },
  done: { tone: 'ok', label: 'Done' },
  failed: { tone: 'bad', label: 'Failed' },
} as const;

function actionOf<Name extends Operation>(
  word: string,
  call: Name,
  done: string,
  params: Params<Name>,
) {
  return { title: word, call, params, word, done, isToldInLines: true } as const;
}

export default function Upgrade() {
  const polled = usePolled('upgrade/status', {}, pollIntervalMs);
  return (
    <>
      <PageHead title="Upgrade" of={polled}>
        <AdminButton label="Upgrade hosts" opens={<StartDialog />} />
      </PageHead>
      {polled.data !== null && <Progress status={polled.data} />}
    </>
  );
}

function Progress({ status }: { readonly status: UpgradeStatus }) {
  const { id, state, summary, todo, hosts } = status;
  return (
    <section class="card">
      <Reason text={summary} todo={todo} />
      <Table label="Builds of the hosts" rows={hosts} by="name">
        {(host) => ({
          Host: host.name,
          Build: withNote(host.build, host.previous && `Previous: ${host.previous}`),
          Installation: host.installedBy ?? 'unknown',
          Target: host.target,
          Status: host.target !== null && <Badge {...badges[host.state]} />,
          Details: host.details !== '' && <Reason text={host.details} />,
        })}
      </Table>
      <div class="buttons">
        {state === 'awaiting-approval' && id !== null && (
          <ActionButton
            of={actionOf('Approve upgrade', 'upgrade/approve', 'Approved the upgrade', { id })}
          >
            Approve
          </ActionButton>
        )}
        {(isOpen(status) || state === 'failed') && (
          <AdminAction
            {...actionOf('Cancel upgrade', 'upgrade/cancel', 'Canceled the upgrade', {})}
          />
        )}
        {!isOpen(status) && hosts.some((host) => host.state === 'done') && (
          <AdminAction
            {...actionOf('Roll back', 'upgrade/rollback', 'Requested the rollback', {})}
          />
        )}
      </div>
    </section>
  );
}

function StartDialog() {
  const [release, bundle, hosts] = [useSignal(''), useSignal(''), useSignal('')];
  const names = splitItems(hosts);
  const start = actionOf('Start upgrade', 'upgrade/start', 'Requested the upgrade', {
    ...(names.length === 0 ? { all: true } : { hosts: names }),
    release: optionalText(release),
    to: bundle.value.trim() === '' ? [] : [bundle.value.trim()],
  });
  return (
    <ActionForm title="Upgrade hosts" action={start}>
      <Field label="Release" text={release} hint="A published version to download, or latest" />
      <Field
        label="Bundle"
        text={bundle}
        hint="Or the path of a bundle on the host that serves this page. Leave both empty for the build that this host runs"
      />
      <Field label="Hosts" text={hosts} hint="Leave empty for all hosts" />
    </ActionForm>
  );
}
