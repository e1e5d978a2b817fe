/** The log toolbar, with selectors for the instance and the container run, a search field and display options. */
import download from 'icon:download';
import type { ComponentChildren } from 'preact';
import { Icon } from '../parts/icon.tsx';
import { Problem } from '../parts/status.tsx';
import { FindBar } from './find-bar.tsx';
import { inOrder, isEnd, formatExit } from './rows.ts';
import { areTimesShown, isWrapped } from './lines.tsx';
import { readPast, type LogChoice } from './source.ts';
import { Check, Switch, Select } from '../parts/forms.tsx';
import { save } from '../data/bytes.ts';
import { stripAnsi } from './ansi.ts';
import { useRequest, useLifetime } from '../data/requests.ts';
import { Button } from '../parts/buttons.tsx';
import type { LogViewState } from './block.tsx';

/**
 * The number of container runs that the selector offers. Hosts keep twenty runs, and the older ones can be reached by
 * scrolling up in the log.
 */
const attemptsShown = 6;

interface LogBarProps {
  readonly look: LogViewState;
  readonly onChoose: (choice: LogChoice) => void;
  readonly children?: ComponentChildren;
}

export function LogBar(props: LogBarProps) {
  const { look, children } = props;
  const { feed } = look;
  const { problem, isBusy, attempt } = useRequest();
  const signal = useLifetime();
  const startDownload = (): void => {
    problem.value = null;
    void attempt(() => downloadLog(look, signal), signal);
  };
  return (
    <div class="log-bar">
      <Choices {...props} />
      <FindBar {...look} />
      <Check
        word="Follow"
        isOn={feed.isFollowing.value}
        onChange={(isOn) => (isOn ? void feed.toEnd() : feed.stay())}
      />
      <Switch word="Wrap" isOn={isWrapped} />
      <Switch word="Timestamps" isOn={areTimesShown} />
      <Button disabled={isBusy.value} onClick={startDownload}>
        <Icon shapes={download} />
        {isBusy.value ? 'Downloading…' : 'Download'}
      </Button>
      {children}
      <Problem text={problem.value} />
    </div>
  );
}

function Choices({ look: choice, onChoose }: LogBarProps) {
  const { instance, instances, attempt } = choice;
  const all = instances.length > 1 ? `All ${instances.length} instances` : 'All instances';
  const runs = Array.from({ length: attemptsShown }, (_, i) => [`${i}`, attemptLabel(i)] as const);
  return (
    <>
      <Select
        label="Instance"
        value={instance ?? ''}
        choices={[['', all], ...new Set([...instances, ...(instance === null ? [] : [instance])])]}
        onChange={(name) => onChoose({ ...choice, instance: name || null, attempt: null })}
      />
      <Select
        label="Start attempt"
        value={attempt === null ? '' : String(attempt)}
        choices={[['', 'All attempts'], ...runs]}
        onChange={(one) => onChoose({ ...choice, attempt: one === '' ? null : Number(one) })}
      />
    </>
  );
}

function attemptLabel(attempt: number): string {
  if (attempt === 0) return 'Current attempt';
  return attempt === 1 ? 'Previous attempt' : `${attempt} attempts ago`;
}

/** The maximum number of lines per instance, which is the API's limit for one request. */
const linesMax = 100_000;

/** Downloads a log as a plain text file, with UTC timestamps and without color codes. */
async function downloadLog(choice: LogChoice, signal: AbortSignal): Promise<void> {
  const { rows } = await readPast(choice, { tail: linesMax }, signal);
  const isMany = new Set(rows.map(({ instance }) => instance)).size > 1;
  const lines = inOrder(rows).map((row) => {
    const text = isEnd(row) ? `-- ${formatExit(row)} --` : stripAnsi(row.text);
    return `${row.at} ${isMany ? `${row.instance} ` : ''}${text}\n`;
  });
  save(`${choice.instance ?? choice.service}.log`, new Blob(lines, { type: 'text/plain' }));
}
