import { configs } from './en/configs';
import { pages } from './en/paletteAndSummaries';

/** English strings are their own keys. This file and `en/` have the singular forms. */
export const en: Record<string, string> = Object.fromEntries(
  Object.entries({
    ...configs,
    ...pages,
    'All {{count}} configs have the same content on both sides.': 'The config has the same content on both sides.',
    'All {{count}} nodes are reachable.': 'The node is reachable.',
    'Clients of nodes {{nodes}} are not listed because the nodes did not respond.':
      'Clients of node {{nodes}} are not listed because it did not respond.',
    'Take {{count}} instances offline?': 'Take 1 instance offline?',
    'These instances currently receive no traffic.': 'This instance currently receives no traffic.',
    'The cluster tolerates {{count}} more node failures.': 'The cluster tolerates 1 more node failure.',
    '{{count}} problems need attention': '1 problem needs attention',
    '{{count}} configs': '1 config',
    '{{count}} configs that you cannot read': '1 config that you cannot read',
    '{{key}} in lines {{lines}}': '{{key}} in line {{lines}}',
    '{{count}} changes': '1 change',
    'Deletion of {{count}} configs and instances needs confirmation. To keep them, choose a version below.':
      'Deletion of 1 config or instance needs confirmation. To keep it, choose a version below.',
    'Delete {{count}} configs and instances?': 'Delete 1 config or instance?',
    '{{count}} items': '1 item',
    '{{count}} items will be deleted if still missing at the next sync.':
      '1 item will be deleted if still missing at the next sync.',
    'It had {{count}} subscribers at the time.': 'It had 1 subscriber at the time.',
    '{{count}} processes': '1 process',
    '{{count}} entries': '1 entry',
    '{{count}} instances': '1 instance',
    '{{count}} other instances will receive the traffic. Offline instances stay registered, and you can bring them online again.':
      '1 other instance will receive the traffic. Offline instances stay registered, and you can bring them online again.',
    '{{error}}, {{count}} times': '{{error}}',
    '{{count}} connected clients will switch to other nodes.': '1 connected client will switch to another node.',
    '{{count}} services': '1 service',
    '{{count}} subscribers': '1 subscriber',
    '{{count}} instances are offline.': '1 instance is offline.',
  }).map(([text, one]) => [`${text}_one`, one]),
);
