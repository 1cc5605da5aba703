"""Regression tests for migrations from Nacos. They run against the mock or a real server.

A *scenario* is one node of rnacos, one Nacos, and the commands of an operator. A case is a generator. It prepares its
data, and each `yield` waits for the scenario's next command and returns its output. The cases of a scenario run at
the same time, each with names of its own. They use only the public routes of both servers.
"""
