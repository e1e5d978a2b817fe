/** Runs one listing per repository at a time, because each starts a restic process and every viewer can request one. */
import { ClusterError } from '../../../daemon/errors.ts';
import { KeyedQueue } from '../../docker/queues.ts';

const listingsMax = 8;

export class ListingQueue {
  readonly #queue = new KeyedQueue();
  /** The repository of each listing that is running or waiting. */
  readonly #pending: string[] = [];

  async run<T>(repository: string, list: () => Promise<T>): Promise<T> {
    const pending = this.#pending;
    if (pending.filter((one) => one === repository).length >= listingsMax)
      throw new ClusterError('BUSY', { what: `listings of ${repository}`, max: listingsMax });
    pending.push(repository);
    return await this.#queue
      .run(repository, list)
      .finally(() => pending.splice(pending.indexOf(repository), 1));
  }
}
