/** The advice for the warnings and errors about refusals, the table of users and the audit log. */
export const USERS_ADVICE: Readonly<Record<string, string>> = {
  access_refused:
    'If the client at `host` should have access, correct its credentials, or run `apogee access check` to find the missing grant. `apogee access status` counts all denials.',
  access_would_refuse:
    'Give the client at `host` credentials or the missing permission before you run `apogee access enforce`. `apogee access status` lists all such clients.',
  apache_users_found:
    'Run `apogee access import --from HOST:PORT` against a running Apache broker; if necessary, start one on a copy of the store. Then delete the directories in `folders`, which contain passwords.',
  audit_write_failed:
    'Free disk space, or make the file in `err` writable. `apogee_access_audit_lost_total` counts the lost entries.',
  credential_still_valid:
    'Run the suggested command, or remove the reported setting. Editing the configuration does not change a stored user. `apogee access status` shows the warning until it is resolved.',
  event_list_failed:
    'Free disk space, or make the file in `err` readable and writable. The server continues, but `apogee cluster events` misses events.',
  user_file_from_backup:
    'Check the disk. If version 0.7.0 or earlier wrote the copy, it lacks the last user change, which the other servers provide; on a standalone server, repeat it.',
  user_file_save_failed:
    'Free disk space, or make `path` writable. Until then, a restart loses any changes that have not reached another server.',
  user_rules_unreadable:
    'On the broker, correct or delete the rule for `subject` identified in `reason`.',
  user_sync_failed:
    'Expected if the server at `peer` is down; it synchronizes users at startup. If `reason` shows code 16, give all servers the same `innerClientAuthenticationCredentials`. `apogee access status` lists out-of-date servers.',
  users_not_fetched:
    "Check that a broker with access control enabled is registered, and that the proxy's `innerClientAuthenticationCredentials` belong to a Super user on it.",
}
