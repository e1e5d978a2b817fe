/** Connects separate clusters, so that a later one can promote from an earlier one and manage it. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { publishedBlobs, publishedFeed } from '../promotion/service.ts';
import { forwardOperation } from './forward.ts';
import { linkOperations } from './operations.ts';
import { serveOperations } from './serve.ts';

export default definePlugin({
  operations: (tools) => [
    ...linkOperations,
    ...serveOperations(tools, { feed: publishedFeed, blobs: publishedBlobs }),
    forwardOperation(tools),
  ],
});
