/** Singular forms for configs, history and comparison. */
export const configs: Record<string, string> = {
  'Clone {{count}} configs': 'Clone 1 config',
  'Delete {{count}} configs': 'Delete 1 config',
  'Delete {{count}} configs?': 'Delete 1 config?',
  'Imported {{count}} configs into {{place}}.': 'Imported 1 config into {{place}}.',
  'Exported {{count}} configs from {{place}}.': 'Exported 1 config from {{place}}.',
  '{{count}} selected configs no longer match the search, and are skipped.':
    '1 selected config no longer matches the search, and is skipped.',
  'Wrote {{count}} configs.': 'Wrote 1 config.',
  '{{count}} versions': '1 version',
  '{{count}} configs were changed later and were not reverted.': '1 config was changed later and was not reverted.',
  'Cloned {{count}} configs to {{place}}.': 'Cloned 1 config to {{place}}.',
  'Deleted {{count}} configs. You can restore them under “Deleted configs”.':
    'Deleted 1 config. You can restore it under “Deleted configs”.',
  'Promoted {{count}} configs to {{place}}.': 'Promoted 1 config to {{place}}.',
  '{{count}} configs are held back': '1 config is held back',
  '{{count}} configs were held back.': '1 config was held back.',
  'Approvals must come from these roles: {{roles}}': 'Approvals must come from the role {{roles}}.',
  '{{count}} listeners': '1 listener',
  '{{count}} masked values changed.': '1 masked value changed.',
  '{{count}} approvals': '1 approval',
  '{{count}} configs are unchanged and will be skipped.': '1 config is unchanged and will be skipped.',
  '{{count}} configs are identical in all selected namespaces.': '1 config is identical in all selected namespaces.',
  'at least {{count}} clients': 'at least 1 client',
  '{{count}} more clients will get it.': '1 more client will get it.',
  'Needs {{count}} approvals': 'Needs 1 approval',
};
