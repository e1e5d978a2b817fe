/** The dialog for each of the two warnings about an untested edit. The second requires typing the environment's name. */
import { useSignal } from '@preact/signals';
import { Field } from '../parts/forms.tsx';
import { chainWarning, type ChainWarning } from '../data/chain-warnings.ts';
import { Dialog } from '../parts/dialog.tsx';
import { Paragraphs, Warning } from '../parts/status.tsx';
import { capitalize } from '../parts/format.ts';
import { Button } from '../parts/buttons.tsx';

export function ChainWarningDialog() {
  const { value } = chainWarning;
  return value && <Step key={value.ticket} {...value} />;
}

function Step({ step, env, warning, lines, answer }: ChainWarning) {
  const typed = useSignal('');
  return (
    <Dialog title={`Untested change: warning ${step} of 2`} onClose={() => answer(false)}>
      <Warning>{capitalize(warning)}</Warning>
      <Paragraphs texts={lines} class="mono" />
      {step === 2 && <Field label={`Type ${env} to confirm`} text={typed} />}
      <div class="buttons">
        <Button
          class="main"
          disabled={step === 2 && typed.value.trim() !== env}
          onClick={() => answer(true)}
        >
          Continue in {env}
        </Button>
      </div>
    </Dialog>
  );
}
