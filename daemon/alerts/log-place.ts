/** Tells the user where to find the daemon log, with and without systemd. */
export const logPlace =
  '`journalctl -u trellis` there, or /var/log/trellis.log where there is no systemd';

/** The advice for a host whose guard does not respond. */
export const startGuardAdvice =
  'run `systemctl start trellis-guard` there and check `journalctl -u trellis-guard`; without systemd, check /run/trellis/guard/guard.log and restart the daemon';
