/** The forms that add a repository and schedule the backups of a storage. */
import { repositorySecretPrefix } from '../../../crdt/files/secrets.ts';
import { useSignal, signal } from '@preact/signals';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { BackupSettings } from '../../../crdt/objects.ts';
import { defaultSchedule, defaultRetention } from '../../../crdt/kinds/backup.ts';
import { callApi } from '../../../daemon/ui/data/api.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { actionNotice, type Action } from '../../../daemon/ui/actions/action.ts';
import { openDialog } from '../../../daemon/ui/parts/open-dialog.ts';
import {
  RequestForm,
  Field,
  Switch,
  optionalText,
  ActionForm,
  SelectField,
} from '../../../daemon/ui/parts/forms.tsx';

export function RepositoryForm({ next }: { readonly next?: (name: string) => VNode }) {
  const [name, url, password] = [useSignal('offsite'), useSignal(''), useSignal('')];
  const [keyId, key, cluster] = [useSignal(''), useSignal(''), useSignal(true)];
  const [kind] = url.value.trim().split(':');
  // Each form uses new secrets, because an existing one may be the only key to older backups.
  const suffix = useMemo(() => Date.now().toString(36), []);
  const put = async (what: string, secretValue: string): Promise<string> => {
    const secret = `${repositorySecretPrefix}${what}-${suffix}`;
    await callApi('secret/put', { name: secret, secretValue });
    return secret;
  };
  const add = async (): Promise<void> => {
    const s3 = `AWS_ACCESS_KEY_ID=${keyId.value.trim()}\nAWS_SECRET_ACCESS_KEY=${key.value.trim()}`;
    const credentials = kind === 's3' ? s3 : kind === 'sftp' ? `${key.value.trim()}\n` : null;
    const { repository } = await callApi('repository/add', {
      name: name.value.trim(),
      url: url.value.trim(),
      cluster: cluster.value,
      passwordSecret: await put('password', password.value),
      ...(credentials !== null && { credentialsSecret: await put('credentials', credentials) }),
    });
    actionNotice.value = {
      text: [`Added repository ${name.value}`, ...(repository?.warnings ?? [])].join('; '),
      hash: null,
    };
    if (next !== undefined) openDialog.value = next(name.value.trim());
  };
  return (
    <RequestForm
      title="Add backup repository"
      word="Test and add"
      disabled={!kind || password.value === ''}
      onSubmit={add}
    >
      <Field label="Name" text={name} />
      <Field
        label="Location"
        text={url}
        isCode
        hint="s3:https://HOST/BUCKET, sftp:USER@HOST:/PATH, or a directory on a host that has the data"
      />
      {kind === 's3' && <Field label="Access key ID" text={keyId} />}
      {kind === 's3' && <Field label="Secret access key" text={key} isPassword />}
      {kind === 'sftp' && <Field label="SSH private key" text={key} rows={3} isCode />}
      <Field
        label="Encryption password"
        text={password}
        isPassword
        hint="Keep it in your password manager. If the cluster is lost, nothing can be restored without it"
      />
      <Switch word="Also back up the cluster's configuration and secrets" isOn={cluster} />
    </RequestForm>
  );
}

export interface ExportedStorage {
  readonly backup?: BackupSettings | undefined;
}

interface ScheduleProps extends ProjectProps {
  readonly name: string;
  readonly storage: ExportedStorage;
  readonly repositories: readonly string[];
}

const periods = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const;

export function ScheduleForm(props: ScheduleProps) {
  const { storage, repositories } = props;
  const old = storage.backup;
  const repository = useSignal(old?.repository ?? repositories[0] ?? '');
  const schedule = useSignal(old === undefined ? '0 3 * * *' : (old.schedule ?? defaultSchedule));
  const timeZone = useSignal(
    old === undefined ? Intl.DateTimeFormat().resolvedOptions().timeZone : (old.timeZone ?? 'UTC'),
  );
  const counts = useMemo(
    () =>
      periods.map(
        (period) =>
          [period, signal(String((old?.keep ?? defaultRetention)[period] ?? ''))] as const,
      ),
    [],
  );
  const keep = Object.fromEntries(
    counts.map(([period, text]) => [
      period,
      Number(text.value) === 0 ? undefined : Number(text.value) || text.value,
    ]),
  );
  const backup =
    repository.value === ''
      ? undefined
      : {
          repository: repository.value,
          schedule: optionalText(schedule),
          timeZone: optionalText(timeZone),
          keep,
        };
  const action = scheduleAction(props, backup);
  return (
    <ActionForm action={action} isWide>
      <SelectField
        label="Repository"
        value={repository}
        choices={[...repositories, ['', 'None: stop making backups']]}
      />
      <div class="fields">
        <Field
          label="Schedule"
          text={schedule}
          isCode
          choices={['@hourly', '@daily', '@weekly']}
          hint="As in crontab: 0 3 * * * is every day at 03:00"
        />
        <Field label="Time zone" text={timeZone} />
      </div>
      <div class="fields">
        {counts.map(([period, text]) => (
          <Field key={period} label={`Keep ${period}`} text={text} />
        ))}
      </div>
    </ActionForm>
  );
}

function scheduleAction(
  { project, name, storage }: ScheduleProps,
  backup: Pick<BackupSettings, 'repository'> | undefined,
): Action {
  const fileOf = (own: object): string =>
    JSON.stringify({ apiVersion: 'trellis/v1', storage: { [name]: own } });
  return {
    title: `Schedule the backups of ${name}`,
    call: 'desired/apply',
    params: {
      source: project,
      fileName: 'the schedule',
      was: fileOf(storage),
      text: fileOf({ ...storage, backup }),
    },
    about: [
      backup
        ? `Backups go to ${backup.repository}. After each one, older backups that no rule keeps are deleted.`
        : 'No more backups are made. The existing ones stay.',
      name === project
        ? 'The schedule is a setting of the project, so deployments keep it.'
        : `If you deploy this project from a file, ${backup ? `add \`backup: ${JSON.stringify(backup)}\` to` : 'remove `backup` from'} its storage.`,
    ],
    word: 'Save',
    done: `Saved the backup schedule of ${name}`,
  };
}
