import { expect, test } from 'vitest';
import { belongsToOther, isNamedAfter } from './cause';

test('a Data ID is named after a service only up to a separator', () => {
  expect(['pay', 'pay.yaml', 'pay-prod.yaml', 'payment.yaml', 'pay2.yaml', 'repay.yaml'].filter(one => isNamedAfter(one, 'pay'))).toEqual(['pay', 'pay.yaml', 'pay-prod.yaml']);
});

test('a config belongs to the service of its application, or else to the longest matching name', () => {
  const services = ['pay', 'pay-callback', 'order'];
  expect(belongsToOther('pay-callback.json', '', 'pay', services)).toBe(true);
  expect(belongsToOther('pay-callback.json', '', 'pay-callback', services)).toBe(false);
  expect(belongsToOther('pay-callback.json', 'pay', 'pay', services)).toBe(false);
  expect(belongsToOther('pay-prod.yaml', '', 'pay', services)).toBe(false);
  expect(belongsToOther('pay-prod.yaml', 'order', 'pay', services)).toBe(true);
  expect(belongsToOther('pay-prod.yaml', 'no-service', 'pay', services)).toBe(false);
});
