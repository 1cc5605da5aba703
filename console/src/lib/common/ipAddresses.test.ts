import { expect, test } from 'vitest';
import { isAddress, partsOf } from './ipAddresses';

test('invalid IP addresses are rejected', () => {
  for (const fine of ['10.0.0.7', '255.255.255.255', '::1', 'fe80::1%eth0', '2001:db8::7'])
    expect(isAddress(fine), fine).toBe(true);
  for (const wrong of [
    '10.0.0',
    '10.0.0.256',
    '10.0.0.07',
    '10.0.0.7.',
    '10.0.0.0/24',
    '10.0.0.*',
    'host',
    '1::2::3',
    ':',
    '',
  ])
    expect(isAddress(wrong), wrong).toBe(false);
});

test('a list has no empty parts', () => {
  expect(partsOf(' 10.0.0.7,, 10.0.0.8 ,')).toEqual(['10.0.0.7', '10.0.0.8']);
});
