/**
 * An interactive shell in a container. The shell closes when the user leaves the page or their login ends.
 * Ctrl+Shift+Enter moves the keyboard focus out of the terminal.
 */
import { useSignal, type Signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { ApiError, callApi, type SendInput } from '../data/api.ts';
import { missingPermission } from '../data/permissions.ts';
import { sleep, useAbortable } from '../data/requests.ts';
import { ShellInput } from '../shell/input.ts';
import type { OpenTerminal } from '../shell/terminal.ts';
import { theme } from '../theme.ts';
import { copyText } from './copy-text.ts';
import { Problem } from './status.tsx';
import { fromBase64 } from '../data/bytes.ts';
import { Button } from './buttons.tsx';
import { Select } from './forms.tsx';

const shellCommand = ['/bin/sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh'];
/** The maximum amount of output that the terminal may buffer before the stream is paused. */
const heldBytesMax = 256 << 10;
const overrideText = 'This environment requires approval. Opening a shell raises an alarm.';

interface ShellProps {
  readonly service: string;
  readonly instances: readonly string[];
  /** The instance to connect to, or null to let the host choose one. */
  readonly instance: string | null;
  readonly onClose: () => void;
}

type ShellState =
  | { readonly kind: 'opening' }
  | { readonly kind: 'open'; readonly where: string }
  | { readonly kind: 'ended'; readonly text: string };

export function Shell({ service, instances, instance, onClose }: ShellProps) {
  const chosen = useSignal(instance);
  const count = useSignal(0);
  /** The connection for which the user has agreed to an override. */
  const overridden = useSignal('');
  const state = useSignal<ShellState>({ kind: 'opening' });
  const close = useRef<HTMLButtonElement>(null);
  const section = useRef<HTMLElement>(null);
  useEffect(() => section.current?.scrollIntoView({ block: 'nearest' }), []);
  const not = missingPermission('operator');
  const { value } = state;
  const key = `${chosen.value} ${count.value}`;
  const needsOverride = value.kind === 'ended' && value.text === overrideText;
  const reconnect = (): void => {
    if (needsOverride) overridden.value = `${chosen.value} ${count.value + 1}`;
    count.value++;
  };
  return (
    <section ref={section} class="shell" aria-label={`Shell in ${service}`}>
      <div class="log-bar">
        <h3>Shell</h3>
        <Select
          label="Instance to connect to"
          value={chosen.value ?? ''}
          choices={[['', 'Any running instance'], ...instances]}
          onChange={(name) => (chosen.value = name || null)}
        />
        <span class="muted" role="status">
          {value.kind === 'opening' && 'Connecting…'}
          {value.kind === 'open' && `Connected to ${value.where}`}
          {value.kind === 'ended' && value.text}
        </span>
        <div class="buttons">
          {value.kind === 'ended' && (
            <Button class="main" onClick={reconnect}>
              {needsOverride ? 'Override' : 'Reconnect'}
            </Button>
          )}
          <button ref={close} type="button" onClick={onClose}>
            Close shell
          </button>
        </div>
      </div>
      {not === undefined ? (
        <Terminal
          key={key}
          isOverride={overridden.value === key}
          service={service}
          instance={chosen.value}
          state={state}
          onLeave={() => close.current?.focus()}
        />
      ) : (
        <Problem text={`Cannot open a shell. ${not}.`} />
      )}
      <Shortcuts />
    </section>
  );
}

function Shortcuts() {
  return (
    <p class="muted keys-line">
      <kbd>Ctrl Shift Enter</kbd> leaves the terminal · <kbd>Ctrl Shift C</kbd> copies ·{' '}
      <kbd>Ctrl Shift V</kbd> pastes
    </p>
  );
}

interface TerminalProps {
  readonly service: string;
  readonly instance: string | null;
  readonly isOverride: boolean;
  readonly state: Signal<ShellState>;
  readonly onLeave: () => void;
}

function Terminal(props: TerminalProps) {
  const { state } = props;
  const place = useRef<HTMLDivElement>(null);
  const run = async (signal: AbortSignal): Promise<void> => {
    state.value = { kind: 'opening' };
    try {
      const { openTerminal } = await import('../shell/terminal.ts');
      if (place.current === null || signal.aborted) return;
      const open = await openTerminal(place.current);
      signal.addEventListener('abort', () => open.terminal.dispose());
      if (signal.aborted) return open.terminal.dispose();
      const ended = await runShell(props, open, signal);
      if (signal.aborted) return;
      open.terminal.options.disableStdin = true;
      state.value = { kind: 'ended', text: ended };
    } catch (error) {
      if (signal.aborted) return;
      const text = 'The terminal could not be loaded. Check your connection to the host.';
      state.value = { kind: 'ended', text };
      throw error;
    }
  };
  useAbortable(run, []);
  return <div ref={place} class="terminal" />;
}

/** Runs a shell session and resolves with a message that describes how it ended. */
async function runShell(
  { service, instance, isOverride, state, onLeave }: TerminalProps,
  open: OpenTerminal,
  signal: AbortSignal,
): Promise<string> {
  const { terminal } = open;
  const opened = Promise.withResolvers<SendInput>();
  const input = new ShellInput({
    send: async (body) => (await opened.promise)(body),
    isPassing: (error) => error instanceof ApiError && error.code === 'NO_ANSWER',
    wait: (ms) => sleep(ms, signal),
  });
  signal.addEventListener('abort', () => input.end());
  attach(open, { input, signal, onLeave });
  const { cols: columns, rows } = terminal;
  const params = {
    service,
    ...(instance === null ? {} : { instance }),
    ...(isOverride && { override: true }),
    cmd: shellCommand,
    isTty: true,
    environment: { TERM: 'xterm-256color' },
    columns,
    rows,
  };
  let heldBytes = 0;
  try {
    const { exitCode } = await callApi('service/exec', params, {
      signal,
      onOpen: (send) => {
        opened.resolve(send);
        terminal.focus();
      },
      onData: ({ bytes, host, instance: where }) => {
        if (state.peek().kind === 'opening')
          state.value = { kind: 'open', where: `${where} on ${host}` };
        const chunk = fromBase64(bytes);
        heldBytes += chunk.length;
        return new Promise<void>((resolve) => {
          terminal.write(chunk, () => {
            heldBytes -= chunk.length;
            resolve();
          });
          if (heldBytes < heldBytesMax) resolve();
        });
      },
    });
    return exitCode === 0 ? 'The shell exited.' : `The shell exited with code ${exitCode}.`;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.code === 'OVERRIDE_NEEDED') return overrideText;
    return `The shell was disconnected: ${error.message}`;
  } finally {
    input.end();
  }
}

function attach(
  { terminal, fit, paint }: OpenTerminal,
  { input, signal, onLeave }: { input: ShellInput; signal: AbortSignal; onLeave: () => void },
): void {
  terminal.onData((text) => {
    if (!input.type(text)) terminal.write('\r\n[The text is too large and was not pasted]\r\n');
  });
  terminal.onResize(({ cols, rows }) => input.resize(cols, rows));
  terminal.attachCustomKeyEventHandler((event) => {
    if (!event.ctrlKey || !event.shiftKey) return true;
    if (event.key === 'Enter') {
      event.preventDefault();
      if (event.type === 'keydown') onLeave();
      return false;
    }
    // Handle Ctrl+Shift+C here, because the browser would open its developer tools. Pasting is left to the browser.
    if (event.code === 'KeyC' && terminal.hasSelection()) {
      event.preventDefault();
      if (event.type === 'keydown') void copyText(terminal.getSelection());
      return false;
    }
    return event.code !== 'KeyV';
  });
  const observer = new ResizeObserver(fit);
  if (terminal.element?.parentElement) observer.observe(terminal.element.parentElement);
  const unsubscribe = theme.subscribe(() => requestAnimationFrame(paint));
  const system = matchMedia('(prefers-color-scheme: dark)');
  system.addEventListener('change', () => requestAnimationFrame(paint), { signal });
  signal.addEventListener('abort', () => {
    observer.disconnect();
    unsubscribe();
  });
}
