/** The YAML editor. CodeMirror is large, so this module is loaded on demand. Tab is left unbound, to move the focus. */
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { yaml } from '@codemirror/lang-yaml';
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { searchKeymap } from '@codemirror/search';
import { StateEffect, StateField, type Extension, type Line } from '@codemirror/state';
import { Decoration, EditorView, keymap, lineNumbers, placeholder } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import type { Signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import { Button } from '../parts/buttons.tsx';
import { MessageText } from '../parts/status.tsx';
import { replaceCliFlags } from './cli-flags.ts';

interface EditorProps {
  readonly label: string;
  readonly text: Signal<string>;
  readonly errors: readonly FileError[];
  /** The file name under which errors in this text are reported. Errors with another name refer to other uploaded files. */
  readonly fileName: string;
  readonly placeholder?: string;
  /** Converts pasted text, or returns null to paste it unchanged. `before` is the editor's text up to the cursor. */
  readonly onPasted?: (pasted: string, before: string) => string | null;
}

const colors = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--teal)' },
  { tag: [tags.labelName, tags.typeName], color: 'var(--violet)' },
  { tag: tags.comment, color: 'var(--muted)', fontStyle: 'italic' },
]);

const theme = EditorView.theme({
  '&.cm-editor': { maxHeight: '65vh', outline: 'none' },
  '.cm-scroller': { font: '13px/20px var(--mono)' },
  '.cm-content, .cm-gutter': { minHeight: '280px', caretColor: 'var(--text)' },
  '.cm-gutters, .cm-panels': { background: 'var(--sunken)', border: 'none', zIndex: 0 },
  '.cm-gutters, .cm-panels, .cm-placeholder': { color: 'var(--muted)' },
  '.cm-button, .cm-textfield': { background: 'var(--surface)', width: 'auto', fontSize: 'inherit' },
  '.cm-search label, .cm-search [name=select]': { display: 'none' },
  '.cm-searchMatch': { background: 'var(--warn-tint)' },
  '.cm-searchMatch-selected': { outline: '1px solid var(--warn)' },
  '.cm-error': { background: 'var(--bad-tint)', boxShadow: 'inset 3px 0 var(--bad)' },
});

const setErrors = StateEffect.define<typeof Decoration.none>();
/** The marks of the lines that have errors. They move with their lines while the user types. */
const errorMarks = StateField.define({
  create: () => Decoration.none,
  update: (marks, { effects, changes }) =>
    effects.find((effect) => effect.is(setErrors))?.value ?? marks.map(changes),
  provide: (field) => EditorView.decorations.from(field),
});

export default function CodeEditor(props: EditorProps) {
  const { text, errors, fileName } = props;
  const parent = useRef<HTMLDivElement>(null);
  const editor = useRef<EditorView>(null);
  useLayoutEffect(() => {
    const extensions = extensionsFor(props);
    const view = new EditorView({ parent: parent.current!, doc: text.peek(), extensions });
    editor.current = view;
    return () => view.destroy();
  }, [text]);
  useLayoutEffect(() => {
    const { state } = editor.current!;
    const insert = state.toText(text.peek());
    if (!insert.eq(state.doc))
      editor.current!.dispatch({ changes: { from: 0, to: state.doc.length, insert } });
  }, [text.value]);
  useLayoutEffect(() => markErrors(editor.current!, props), [text, JSON.stringify(errors)]);
  const show = (line: number): void => {
    const { from, to } = lineOf(editor.current!, line);
    editor.current!.dispatch({ selection: { anchor: from, head: to }, scrollIntoView: true });
    editor.current!.focus();
  };
  return (
    <div class="file-text">
      <div class="file-lines" ref={parent} />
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

function extensionsFor({ label, text, placeholder: example, onPasted }: EditorProps): Extension {
  return [
    [yaml(), syntaxHighlighting(colors), theme, lineNumbers(), EditorView.lineWrapping, errorMarks],
    [history(), keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap])],
    example === undefined ? [] : placeholder(example),
    EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>('meta[name=nonce]')!.content),
    EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
    // The form receives dropped files. CodeMirror would also insert them at the pointer.
    EditorView.domEventHandlers({ drop: (event) => event.dataTransfer?.types.includes('Files') }),
    EditorView.domEventHandlers({ beforeinput: typeOverSelection }),
    EditorView.clipboardInputFilter.of((input, state) => {
      const pasted = input.replace(/^\uFEFF/, '');
      return onPasted?.(pasted, state.sliceDoc(0, state.selection.main.from)) ?? pasted;
    }),
    EditorView.updateListener.of(({ docChanged, state }) => {
      // The comparison ignores line endings, so a file keeps its own until the user edits it.
      if (docChanged && !state.toText(text.peek()).eq(state.doc)) text.value = state.sliceDoc();
    }),
  ];
}

/** Chrome would keep the colors of the replaced text in inline styles, which the Content Security Policy blocks. */
function typeOverSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  if (inputType !== 'insertText' || data === null || view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(data), {
    userEvent: 'input.type',
    scrollIntoView: true,
  });
  return true;
}

function markErrors(view: EditorView, { errors, fileName }: EditorProps): void {
  const marks = errors
    .filter(({ file, line }) => file === fileName && line > 0)
    .map(({ line, message }) => {
      const attributes = { class: 'cm-error', title: replaceCliFlags(message) };
      return Decoration.line({ attributes }).range(lineOf(view, line).from);
    });
  view.dispatch({ effects: setErrors.of(Decoration.set(marks, true)) });
  view.contentDOM.ariaInvalid = String(errors.length > 0);
}

/** The text may have become shorter since the error was reported. */
function lineOf({ state: { doc } }: EditorView, line: number): Line {
  return doc.line(Math.min(line, doc.lines));
}
