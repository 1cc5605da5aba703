"""Users, roles, permissions and tokens."""

import hashlib
import re
import secrets
import time

from .refusal import Denied

ADMIN, ADMIN_PASSWORD, ADMIN_ROLE = "nacos", "the old password", "ROLE_ADMIN"


def password_hash(password: str) -> str:
    """Looks like bcrypt, but no password matches it. The standard library has no bcrypt."""
    digits = hashlib.sha256(password.encode()).hexdigest()
    return f"$2a$10${digits[:21]}.{digits[21:51]}."


class Access:
    def __init__(self, major: int, token_ttl_s: int, is_enabled: bool) -> None:
        self.major, self.token_ttl_s, self.is_enabled = major, token_ttl_s, is_enabled
        self.passwords = {ADMIN: ADMIN_PASSWORD} if is_enabled else {}
        # Role and user.
        self.roles = [(ADMIN_ROLE, ADMIN)] if is_enabled else []
        # Role, resource and action.
        self.permissions: list[tuple[str, str, str]] = []
        # User and expiry time.
        self.tokens: dict[str, tuple[str, float]] = {}

    def log_in(self, user: str, password: str) -> str:
        if self.passwords.get(user) != password:
            raise Denied(self.no_user())
        token = secrets.token_hex(16)
        self.tokens[token] = user, time.monotonic() + self.token_ttl_s
        return token

    def no_user(self) -> str:
        if self.major == 2:
            return "user not found!"
        return "User not found! Please check user exist or password is right!"

    def user_of(self, token: str) -> str:
        if not token:
            raise Denied(self.no_user())
        if token not in self.tokens:
            raise Denied("token invalid!")
        user, end = self.tokens[token]
        if time.monotonic() > end:
            raise Denied("token expired!")
        return user

    def is_admin(self, user: str) -> bool:
        return (ADMIN_ROLE, user) in self.roles

    def permit(self, user: str, action: str, namespace: str, rest: str) -> None:
        """`rest` is "group:config/dataId" or "group:naming/service"."""
        default = "" if self.major == 2 else "public"
        asked = f"{default if namespace in ('', 'public') else namespace}:{rest}"
        for role, resource, actions in self.permissions:
            pattern = (default + resource if resource.startswith(":") else resource).replace("*", ".*")
            if (role, user) in self.roles and action in actions and re.fullmatch(pattern, asked):
                return
        self.permit_admin(user)

    def permit_admin(self, user: str) -> None:
        if not self.is_admin(user):
            raise Denied("authorization failed!", 403)
