/** The button that verifies the replicas of a storage. */
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { describeVerified } from '../verify-text.ts';

interface Props {
  readonly name: string;
  readonly onResult: (lines: readonly string[]) => void;
}

export function VerifyButton({ name, onResult }: Props) {
  const verify: Action = {
    title: `Verify the replicas of ${name}`,
    call: 'storage/verify',
    params: { name },
    about: ['This reads all files on each host. Keep this dialog open to see the result.'],
    word: 'Verify',
    done: `The verification of ${name} has ended`,
    onDone: (answer) => onResult(answer.replicas.map(describeVerified)),
  };
  return <ActionButton of={verify}>Verify…</ActionButton>;
}
