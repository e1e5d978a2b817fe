/**
 * The form that adds services from a Compose file, a Trellis file or a `docker run` command, which can be dropped,
 * selected or pasted.
 */
import upload from 'icon:upload';
import { useMemo } from 'preact/hooks';
import { isComposeText } from '../../compose/compose-text.ts';
import { Icon } from '../parts/icon.tsx';
import { Problem } from '../parts/problem.tsx';
import { openAppliedServices } from './applied.ts';
import { ExtraFileList } from './extra-file-list.tsx';
import { filesIn } from './dropped.ts';
import { FileChoices } from './file-choices.tsx';
import { nameOf } from './file-name.ts';
import { FilePlan } from './file-plan.ts';
import { FileText } from './file-text.tsx';
import {
  add,
  fields,
  fileNow,
  forget,
  previewFile,
  fingerprint,
  notes,
  problem,
  blockingReason,
} from './new-file.ts';
import { Notes, PlanPart } from './plan-part.tsx';

const example = 'services:\n  web:\n    image: nginx:1.29\n    ports: ["8080:80"]';

export function AddByFile() {
  const plan = useMemo(() => new FilePlan(), []);
  const { text, fileName } = fields();
  const refusal = plan.refusal.value;
  return (
    <form
      class="add"
      onSubmit={(event) => {
        event.preventDefault();
        void previewFile(plan);
      }}
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        if (event.dataTransfer !== null) void add(filesIn(event.dataTransfer));
      }}
    >
      <section class="card file">
        <Choose />
        <Problem text={problem.value} />
        <Notes notes={notes.value} />
        <FileText
          label="File"
          text={text}
          fileName={nameOf(fileName.value)}
          errors={refusal?.errors ?? []}
          placeholder={example}
        />
        <ExtraFileList />
        <FileChoices isCompose={isComposeText(text.value)} refusal={refusal} />
      </section>
      <PlanPart
        plan={plan}
        of={fingerprint(fileNow())}
        not={blockingReason(text.value)}
        look={(more) => void previewFile(plan, more)}
        title={`Apply ${nameOf(fileName.value)}`}
        done={`Applied ${fileName.value || 'the file'}`}
        forget={forget}
        leave={(answer) => {
          const source = plan.looked.peek()?.brought.params['source'];
          openAppliedServices(answer, typeof source === 'string' ? source : '');
        }}
      />
    </form>
  );
}

function Choose() {
  return (
    <div class="choose">
      <label class="button">
        <Icon shapes={upload} />
        Choose files
        <input
          type="file"
          class="unseen"
          multiple
          onChange={(event) => {
            const files = [...(event.currentTarget.files ?? [])];
            event.currentTarget.value = '';
            void add(Promise.resolve(files.map((file) => [file.name, file] as const)));
          }}
        />
      </label>
      <span class="muted">
        or drop them here, including any files that the Compose file refers to. You can also paste a
        file or a <code>docker run</code> command below.
      </span>
    </div>
  );
}
