"""Routes for logins, users, roles and permissions."""

from typing import Any

from .access import ADMIN_ROLE, password_hash
from .refusal import Denied, Uncaught
from .routing import Answer, Request, error_page, route


def done(request: Request, text: str) -> Any:
    return {"code": 200, "message": None, "data": text} if request.api == 1 else text


@route("open", "POST /v1/auth/login", "POST /v1/auth/users/login", "POST /v3/auth/user/login", stays_in_3=True)
def log_in(request: Request) -> Any:
    access, user = request.nacos.access, request.get("username")
    try:
        token = access.log_in(user, request.get("password"))
    except Denied as refusal:
        if request.nacos.major == 2:
            return Answer(refusal.text, 403)
        why = (
            "Handle API Compatibility failed, please see log for detail."
            if request.api == 1
            else "No message available"
        )
        return error_page(request, 500, why)
    rights = {"globalAdmin": access.is_admin(user), "username": user}
    return Answer({"accessToken": token, "tokenTtl": access.token_ttl_s} | rights)


@route("admin", "GET /v1/auth/users", "GET /v3/auth/user/list")
def users(request: Request) -> Any:
    found = [row for row in request.nacos.access.passwords.items() if request.get("username") in ("", row[0])]
    return request.page(found, lambda row: {"username": row[0], "password": password_hash(row[1])})


@route("admin", "POST /v1/auth/users", "POST /v3/auth/user")
def add_user(request: Request) -> Any:
    user, passwords = request.need("username"), request.nacos.access.passwords
    if user in passwords:
        raise Uncaught(400, f"user '{user}' already exist!")
    passwords[user] = request.need("password")
    return done(request, "create user ok!")


@route("admin", "DELETE /v1/auth/users", "DELETE /v3/auth/user")
def delete_user(request: Request) -> Any:
    request.nacos.access.passwords.pop(request.need("username"), None)
    return done(request, "delete user ok!")


@route("admin", "GET /v1/auth/roles", "GET /v3/auth/role/list")
def roles(request: Request) -> Any:
    found = [row for row in request.nacos.access.roles if request.get("role") in ("", row[0])]
    return request.page(found, lambda row: {"role": row[0], "username": row[1]})


@route("admin", "POST /v1/auth/roles", "POST /v3/auth/role")
def add_role(request: Request) -> Any:
    access, role, user = request.nacos.access, request.need("role"), request.need("username")
    if user not in access.passwords:
        raise Uncaught(400, f"user '{user}' not found!")
    if role == ADMIN_ROLE:
        raise Uncaught(400, f"role '{role}' is not permitted to create!")
    if (role, user) in access.roles:
        raise Uncaught(400, f"user '{user}' already bound to the role '{role}'!")
    access.roles.append((role, user))
    return done(request, "add role ok!")


@route("admin", "DELETE /v1/auth/roles", "DELETE /v3/auth/role")
def delete_role(request: Request) -> Any:
    access, role, user = request.nacos.access, request.need("role"), request.get("username")
    access.roles = [row for row in access.roles if row[0] != role or user not in ("", row[1])]
    return done(request, f"delete role of user {user} ok!")


def permission_of(request: Request) -> tuple[str, str, str]:
    return request.need("role"), request.need("resource"), request.need("action")


@route("admin", "GET /v1/auth/permissions", "GET /v3/auth/permission/list")
def permissions(request: Request) -> Any:
    found = [row for row in request.nacos.access.permissions if request.get("role") in ("", row[0])]
    return request.page(found, lambda row: dict(zip(("role", "resource", "action"), row)))


@route("admin", "POST /v1/auth/permissions", "POST /v3/auth/permission")
def add_permission(request: Request) -> Any:
    access, permission = request.nacos.access, permission_of(request)
    if all(role != permission[0] for role, _ in access.roles):
        raise Uncaught(400, f"role {permission[0]} not found!")
    access.permissions.append(permission)
    return done(request, "add permission ok!")


@route("admin", "DELETE /v1/auth/permissions", "DELETE /v3/auth/permission")
def delete_permission(request: Request) -> Any:
    access = request.nacos.access
    access.permissions = [row for row in access.permissions if row != permission_of(request)]
    return done(request, "delete permission ok!")
