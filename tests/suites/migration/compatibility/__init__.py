"""Cases for the commands of rnacos against each server version that the mock simulates.

rnacos accepts more parameters and headers than Nacos, so a test against rnacos would miss a wrong name. Each case gets
new, empty mocks, and reads and writes their state directly. So these cases cannot run against a real Nacos.
"""
