/** Configs, their history and comparison: what one of a thing is called. */
export const configs: Record<string, string> = {
  'Copy {{count}} configs': 'Copy 1 config',
  'Delete {{count}} configs': 'Delete 1 config',
  'Delete {{count}} configs?': 'Delete 1 config?',
  '{{count}} configs were written to {{place}}.': '1 config was written to {{place}}.',
  '{{count}} configs were written.': '1 config was written.',
  '{{count}} versions': '1 version',
  '{{count}} configs were changed since, and stay as they are.': '1 config was changed since, and stays as it is.',
  '{{count}} configs were copied to {{place}}.': '1 config was copied to {{place}}.',
  '{{count}} configs were deleted. You can restore them under “Deleted”.': '1 config was deleted. You can restore it under “Deleted”.',
  '{{count}} configs were published to {{place}}.': '1 config was published to {{place}}.',
  '{{count}} clients listen to it': '1 client listens to it',
  '{{count}} others must approve it': 'One other must approve it',
};
