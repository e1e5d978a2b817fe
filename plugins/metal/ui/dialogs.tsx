/** The dialogs that open network boot and install machines. */
import { useSignal, type Signal } from '@preact/signals';
import type { MachineRow } from '../answers.ts';
import { formatDisk } from '../format.ts';
import {
  ActionForm,
  Field,
  optionalText,
  Switch,
  splitItems,
} from '../../../daemon/ui/parts/forms.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';

export function OpenDialog() {
  const [macs, range] = [useSignal(''), useSignal('')];
  const isPrivate = useSignal(false);
  const action: Action = {
    title: 'Open network boot',
    call: 'hw/open',
    params: {
      macs: splitItems(macs),
      range: optionalText(range),
      isPrivate: isPrivate.value,
    },
    about: ['For one hour, machines that boot from the network are audited and listed here.'],
    word: 'Open',
    done: 'Network boot is open',
  };
  return (
    <ActionForm action={action}>
      <Field label="MAC addresses" text={macs} hint="Leave empty to answer all unknown machines" />
      <Field
        label="Address range"
        text={range}
        hint="Only if the subnet has no DHCP server, such as 192.168.1.200-249"
      />
      <Switch
        word="All machines in the subnet are trusted, which diskless hosts need"
        isOn={isPrivate}
      />
    </ActionForm>
  );
}

export function InstallDialog({ machines }: { readonly machines: readonly MachineRow[] }) {
  const [roles, system, name] = [useSignal(''), useSignal(''), useSignal('')];
  const [address, chosen] = [useSignal(''), useSignal('')];
  const [diskless, clone] = [useSignal(''), useSignal('')];
  const single = machines.length === 1 ? machines[0] : undefined;
  const disk = single?.disks.find(({ id }) => id === chosen.value);
  const subject = single?.id ?? `${machines.length} machines`;
  const action: Action = {
    title: `Install ${subject}`,
    call: 'hw/install',
    params: {
      ids: machines.map(({ id }) => id),
      roles: splitItems(roles),
      system: optionalText(system),
      name: optionalText(name),
      address: optionalText(address),
      diskless: optionalText(diskless),
      clone: optionalText(clone),
      ...(disk?.isEmpty === false ? { erase: disk.id } : { disk: disk?.id }),
    },
    about: ["Compare each ID with the one on the machine's screen."],
    word: 'Install',
    done: `Installing ${subject}`,
    ...(disk?.isEmpty === false && { typed: disk.id, word: 'Erase and install' }),
  };
  return (
    <ActionForm action={action}>
      <Field label="Roles" text={roles} />
      <Field label="System" text={system} placeholder="default" />
      <Field
        label="Diskless"
        text={diskless}
        hint="The size of a volume to use instead of a disk, such as 20Gi"
      />
      {single && (
        <>
          <Field label="Clone of" text={clone} hint="A diskless host whose files to start with" />
          <Field label="Host name" text={name} hint="By default, the role and a number" />
          <Field label="Static address" text={address} hint="Optional" />
          <DiskChoice disks={single.disks} chosen={chosen} />
        </>
      )}
    </ActionForm>
  );
}

function DiskChoice({
  disks,
  chosen,
}: Pick<MachineRow, 'disks'> & { readonly chosen: Signal<string> }) {
  const choices = [
    ['', 'The smallest empty disk'],
    ...disks.map((one) => [one.id, `${one.isEmpty ? '' : 'Erase '}${formatDisk(one)}`] as const),
  ] as const;
  return (
    <fieldset>
      <legend>Disk</legend>
      {choices.map(([id, label]) => (
        <label key={id} class="check">
          <input
            type="radio"
            name="disk"
            checked={chosen.value === id}
            onChange={() => (chosen.value = id)}
          />
          {label}
        </label>
      ))}
    </fieldset>
  );
}
