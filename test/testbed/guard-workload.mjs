// A test workload that moves itself into a cgroup gate, and then appends "<epoch> <monotonic ns> <host>" to a file
// every millisecond. With --careful, it stops writing once the deadline in its lease directory has passed.
import { openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import path from 'node:path';

const [procs = '', leaseDir = '', file = '', host = '', careful = ''] = process.argv.slice(2);
writeFileSync(procs, String(process.pid));
const epoch = readFileSync(path.join(leaseDir, 'epoch'), 'utf8').trim();
const out = openSync(file, 'a');

setInterval(() => {
  if (careful !== '') {
    const { deadlineBoottimeNs } = JSON.parse(
      readFileSync(path.join(leaseDir, 'lease.json'), 'utf8'),
    );
    // Test hosts never suspend, so the boot-time clock and the monotonic clock agree.
    if (process.hrtime.bigint() >= BigInt(deadlineBoottimeNs)) return;
  }
  writeSync(out, `${epoch} ${process.hrtime.bigint()} ${host}\n`);
}, 1);
