/**
 * An editor for the desired state as text. Only the fields that the user changes are written, so concurrent changes to
 * other fields are preserved.
 */
import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { discard, draft } from '../data/drafts.ts';
import { go } from '../route.ts';
import { FilePlan, type PreparedFile, type ApplyOptions } from './file-plan.ts';
import { FileText } from './file-text.tsx';
import { PlanPart, missingSecrets } from './plan-part.tsx';
import { restoreSecrets, withoutSecrets } from './secrets.ts';
import { Warning } from '../parts/status.tsx';
import { submitting } from '../parts/forms.tsx';

interface DesiredStateEditorProps {
  /** The name of the service or project. */
  readonly name: string;
  readonly label: string;
  /** The file name that error messages use for this text. */
  readonly fileName: string;
  readonly was: string;
  readonly bring: (text: string) => Promise<PreparedFile>;
  /** The URL to open after the change is applied. */
  readonly next: string;
  readonly onPasted?: (pasted: string, before: string) => string | null;
  /** Content to show above the editor. */
  readonly children: ComponentChildren;
}

export function DesiredStateEditor(props: DesiredStateEditorProps) {
  const { name, label, fileName, was, bring, next, onPasted, children } = props;
  const begin = `edit ${label}.`;
  const { text, isOlder } = useMemo(() => {
    const typed = draft(`${begin}text`, was, withoutSecrets);
    const of = draft(`${begin}of`, '', withoutSecrets);
    typed.value = restoreSecrets(typed.peek(), was);
    const kept = withoutSecrets(was);
    const isOther = of.peek() !== '' && of.peek() !== kept;
    of.value = kept;
    return { text: typed, isOlder: isOther && typed.peek() !== was };
  }, []);
  const plan = useMemo(() => new FilePlan(), []);
  const look = (more?: ApplyOptions): void =>
    void plan.look(text.peek(), () => bring(text.peek()), more);
  return (
    <form class="add" onSubmit={submitting(look)}>
      <section class="card file">
        {children}
        {isOlder && (
          <Warning button={{ word: 'Discard my changes', act: () => (text.value = was) }}>
            Someone else changed {name} after you started editing. The plan shows the differences.
          </Warning>
        )}
        <FileText
          label={label}
          text={text}
          fileName={fileName}
          errors={plan.refusal.value?.errors ?? []}
          {...(onPasted === undefined ? {} : { onPasted })}
        />
      </section>
      <PlanPart
        plan={plan}
        of={text.value}
        not={text.value === was ? 'No changes yet' : missingSecrets(text.value)}
        look={look}
        title={`Update ${name}`}
        done={`Updated ${name}`}
        forget={() => discard(begin)}
        leave={() => go(next)}
      />
    </form>
  );
}
