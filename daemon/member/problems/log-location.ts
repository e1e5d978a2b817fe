/** Tells the user where to find the daemon log, with and without systemd. */
export const logLocation =
  '`journalctl -u trellis` on that host, or /var/log/trellis.log without systemd';

/** The advice shown when a host's guard process, which manages its leases, does not respond. */
export const startGuardAdvice =
  'run `systemctl start trellis-guard` on that host and check `journalctl -u trellis-guard`; without systemd, check /run/trellis/guard/guard.log and restart the daemon';
