/**
 * Entry point of the `trellis` CLI, a thin client that calls an operation on the daemon and prints the response. It
 * loads no peer-to-peer, schema or CRDT code, because `trellis status` must finish within 150 ms.
 */
import { processTerminal } from './terminal.ts';
import { runCli } from './run.ts';

process.exitCode = await runCli(process.argv.slice(2), processTerminal());
