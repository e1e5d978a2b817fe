import { expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { failureReason } from '../../../plugins/docker/engine/errors.ts';
import { toUnavailable } from '../../../plugins/docker/images/pull-errors.ts';

test('an image that was lost with its hosts is told apart from a wrong name', () => {
  const error = toUnavailable(
    'postgres:15',
    new ClusterError('BLOB_UNAVAILABLE', { hash: 'caaf' }),
  );
  expect(failureReason(error).details).toEqual({ problem: 'no-copy' });
});
