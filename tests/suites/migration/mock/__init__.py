"""A mock of Java Nacos: one node with logins and an encryption plugin. `versions` lists the simulated servers.

`naming`, `configs` and `access` hold its state. The modules `routes_*` answer HTTP, and `grpc` answers the gRPC port.
`check` compares the mock with a real server. Give each new route a line in one of the modules `script_*`.
"""
