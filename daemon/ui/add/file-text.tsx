/** A text editor for a file, with line numbers and a list of errors. */
import type { Signal } from '@preact/signals';
import type { TargetedClipboardEvent } from 'preact';
import { useRef } from 'preact/hooks';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import { MessageText } from '../parts/status.tsx';
import { replaceCliFlags } from './cli-flags.ts';
import { Button } from '../parts/buttons.tsx';

const rowsMin = 14;
/** Line numbers are hidden for files with more lines than this, because rendering them would be too slow. */
const numberedMax = 5_000;

interface FileTextProps {
  readonly label: string;
  readonly text: Signal<string>;
  readonly errors: readonly FileError[];
  /** The file name under which errors in this text are reported. Errors with another name refer to other uploaded files. */
  readonly fileName: string;
  readonly placeholder?: string;
  /** Converts pasted text, or returns null to paste it unchanged. `before` is the editor's text up to the cursor. */
  readonly onPasted?: (pasted: string, before: string) => string | null;
}

export function FileText(props: FileTextProps) {
  const { label, text, errors, fileName, placeholder = '', onPasted } = props;
  const field = useRef<HTMLTextAreaElement>(null);
  const lines = text.value.split('\n');
  const wrong = new Set(errors.filter(({ file }) => file === fileName).map(({ line }) => line));
  const show = (line: number): void => {
    const before = lines.slice(0, line - 1);
    const from = before.reduce((sum, one) => sum + one.length + 1, 0);
    field.current?.focus();
    field.current?.setSelectionRange(from, from + (lines[line - 1]?.length ?? 0));
  };
  return (
    <div class="file-text">
      <div class="file-lines">
        {lines.length <= numberedMax && (
          <pre class="numbers" aria-hidden="true">
            {lines.map((_, i) => (wrong.has(i + 1) ? <b key={i}>{`${i + 1}\n`}</b> : `${i + 1}\n`))}
          </pre>
        )}
        <textarea
          ref={field}
          aria-label={label}
          aria-invalid={errors.length > 0}
          rows={Math.min(numberedMax, Math.max(rowsMin, lines.length))}
          spellcheck={false}
          autocapitalize="none"
          autocomplete="off"
          placeholder={placeholder}
          value={text}
          onInput={(event) => (text.value = event.currentTarget.value)}
          onPaste={(event) => paste(event, text, onPasted)}
        />
      </div>
      {errors.length > 0 && (
        <ul class="file-errors" aria-label="Errors">
          {errors.map(({ file, line, column, message }) => (
            <li key={`${file} ${line} ${column} ${message}`}>
              {file !== fileName && (
                <b>
                  {file}, line {line}
                </b>
              )}
              {file === fileName && line > 0 && (
                <Button onClick={() => show(line)}>Line {line}</Button>
              )}
              <span>
                <MessageText text={replaceCliFlags(message)} />
              </span>
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

/** Handles a paste event by inserting the converted text, if `onPasted` converts it. */
function paste(
  event: TargetedClipboardEvent<HTMLTextAreaElement>,
  text: Signal<string>,
  onPasted: FileTextProps['onPasted'],
): void {
  const { currentTarget: place, clipboardData } = event;
  const { selectionStart: from, selectionEnd: to } = place;
  const pasted = clipboardData?.getData('text') ?? '';
  const meant = onPasted?.(pasted, place.value.slice(0, from)) ?? null;
  if (meant === null) return;
  event.preventDefault();
  place.setRangeText(meant, from, to, 'end');
  text.value = place.value;
}
