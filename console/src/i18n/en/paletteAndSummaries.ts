/** Singular forms for the command palette and summary pages. */
export const pages: Record<string, string> = {
  'The {{count}} later changes are also reverted.': 'The later change is also reverted.',
  'Log out and discard {{count}} drafts?': 'Log out and discard 1 draft?',
  'at most {{count}} configs': 'at most 1 config',
  '{{count}} alarms': '1 alarm',
  '{{count}} exceptions': '1 exception',
  '{{count}} proposals need your attention.': '1 proposal needs your attention.',
  '{{count}} roles': '1 role',
  'was changed by {{user}} {{count}} minutes before the failure.':
    'was changed by {{user}} 1 minute before the failure.',
  '{{count}} clients': '1 client',
  '{{count}} callers': '1 caller',
  'Called by {{count}} clients: {{names}}': 'Called by 1 client: {{names}}',
  'Notified {{count}} clients again.': 'Notified 1 client again.',
  '{{count}} expected differences': '1 expected difference',
  'Took {{count}} instances offline.': 'Took 1 instance offline.',
  'Identical in {{count}} other namespaces': 'Identical in 1 other namespace',
  '{{count}} outdated listeners': '1 outdated listener',
};
