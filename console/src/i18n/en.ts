import { configs } from './en/configs';
import { pages } from './en/pages';

/** English texts are their own keys; here and in `en/` is what one of a thing is called. */
export const en: Record<string, string> = Object.fromEntries(
  Object.entries({
    ...configs,
    ...pages,
    'All {{count}} configs have the same text on both sides.': 'The config has the same text on both sides.',
    'All {{count}} nodes respond.': 'The node responds.',
    'Nodes {{nodes}} are not responding.': 'Node {{nodes}} is not responding.',
    'Nodes {{nodes}} may have stale data.': 'Node {{nodes}} may have stale data.',
    'The disks of nodes {{nodes}} are almost full.': 'The disk of node {{nodes}} is almost full.',
    'The clients of nodes {{nodes}} are missing because the nodes did not respond.': 'The clients of node {{nodes}} are missing because it did not respond.',
    'Take {{count}} instances out?': 'Take 1 instance out?',
    '{{count}} configs': '1 config',
    '{{count}} changes': '1 change',
    '{{count}} configs and instances wait to be removed on the other side. Look at the other registry first.':
      '1 config or instance waits to be removed on the other side. Look at the other registry first.',
    'Remove {{count}} configs and instances?': 'Remove 1 config or instance?',
    '{{count}} items': '1 item',
    '{{count}} removals follow if the next list lacks the same.': '1 removal follows if the next list lacks the same.',
    '{{count}} clients subscribed to it at that time.': '1 client subscribed to it at that time.',
    '{{count}} processes': '1 process',
    '{{count}} entries': '1 entry',
    '{{count}} instances': '1 instance',
    '{{count}} other instances take over the traffic. The instances stay registered and can be put back.':
      'One other instance takes over the traffic. The instances stay registered and can be put back.',
    '{{error}}, {{count}} times': '{{error}}',
    '{{count}} connected clients switch to other nodes.': '1 connected client switches to another node.',
    '{{count}} services': '1 service',
    '{{count}} subscribers': '1 subscriber',
    '{{count}} instances are taken out of service.': '1 instance is taken out of service.',
  }).map(([text, one]) => [`${text}_one`, one]),
);
