/** Keeps the history records of several hosts in memory. */
import type { FoundLine, LogSearch } from '../../../plugins/logs/service.ts';
import { Recorder, type Sample } from '../../../plugins/metrics/records.ts';

export class RecordLog {
  readonly lines: FoundLine[] = [];

  recorder(hostId: string) {
    let atMs = 0;
    const write = (source: string, record: object) =>
      void this.lines.push({ hostId, source, atMs, text: JSON.stringify(record) } as FoundLine);
    const both = [new Recorder('5m', write), new Recorder('1h', write)];
    return {
      add: (sample: Sample) => {
        atMs = sample.wallMs;
        for (const one of both) one.add(sample);
      },
      flush: () => both.forEach((one) => one.flush()),
    };
  }

  async search({ sources, sinceMs }: LogSearch) {
    const lines = this.lines.filter(
      ({ source, atMs }) => atMs >= sinceMs && sources!.includes(source),
    );
    return { lines, unread: [], isTruncated: false };
  }
}
