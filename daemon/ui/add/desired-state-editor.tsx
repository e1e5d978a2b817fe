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
import { Problem, Warning } from '../parts/status.tsx';
import { submitting } from '../parts/forms.tsx';
import { useLoaded } from '../data/requests.ts';

interface DesiredStateEditorProps {
  /** The name of the service or project. */
  readonly name: string;
  readonly label: string;
  /** The file name that error messages use for this text. */
  readonly fileName: string;
  /** Loads the current text. If it resolves to null, `missing` is shown as the error. */
  readonly load: (signal: AbortSignal) => Promise<string | null>;
  readonly missing: string;
  readonly bring: (text: string, was: string) => Promise<PreparedFile>;
  /** The URL to open after the change is applied. */
  readonly next: string;
  readonly onPasted?: (pasted: string, before: string) => string | null;
  /** Content to show above the editor. */
  readonly children: ComponentChildren;
}

export function DesiredStateEditor(props: DesiredStateEditorProps) {
  const { load, missing } = props;
  const { data, problem } = useLoaded(async (signal) => ({ was: await load(signal) }), []);
  return (
    <>
      {data === null && problem === null && <p class="muted">Loading…</p>}
      <Problem text={data?.was === null ? missing : problem} />
      {data?.was && <Editor {...props} was={data.was} />}
    </>
  );
}

/** The text that each editor was last opened with. */
const unedited = new Map<string, string>();

function Editor(props: DesiredStateEditorProps & { readonly was: string }) {
  const { name, label, fileName, was, bring, next, onPasted, children } = props;
  const begin = `edit ${label}.`;
  const { text, isOlder, isRestored } = useMemo(() => {
    // A draft that was never edited must not bring an older configuration back.
    if (unedited.get(begin) === draft(`${begin}text`, was, withoutSecrets).peek()) discard(begin);
    unedited.set(begin, was);
    const typed = draft(`${begin}text`, was, withoutSecrets);
    const of = draft(`${begin}of`, '', withoutSecrets);
    typed.value = restoreSecrets(typed.peek(), was);
    const kept = withoutSecrets(was);
    const isOther = of.peek() !== '' && of.peek() !== kept;
    of.value = kept;
    return { text: typed, isOlder: isOther, isRestored: typed.peek() !== was };
  }, []);
  const plan = useMemo(() => new FilePlan(), []);
  const look = (more?: ApplyOptions): void =>
    void plan.look(text.peek(), () => bring(text.peek(), was), more);
  return (
    <form class="add" onSubmit={submitting(look)}>
      <section class="card file">
        {children}
        {isRestored && text.value !== was && (
          <Warning button={{ word: 'Discard my changes', act: () => (text.value = was) }}>
            This is your draft, which is not deployed.
            {isOlder &&
              ` ${name} was changed after you started editing. The plan shows the differences.`}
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
