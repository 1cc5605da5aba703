"""Short cases for what went wrong in moves from a real Nacos. They run against the mock, and against a real server.

A *scene* is one node of rnacos, one Nacos, and the commands of an operator. A case is a generator. It prepares its
data, and each `yield` waits for the scene's next command and gives what that has printed. The cases of a scene run at
the same time, each with names of its own. They use only the public routes of both servers.
"""
