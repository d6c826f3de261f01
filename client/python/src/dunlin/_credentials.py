"""TLS and logins."""

import base64
import ipaddress
import os
import ssl
from pathlib import Path
from typing import TypedDict

import grpc

File = str | os.PathLike[str]
Metadata = list[tuple[str, str]]


class Credentials(TypedDict):
    authority_file: str | None
    certificate_file: str | None
    key_file: str | None
    user: str | None
    password: str | None
    plain_password: bool


def credentials_from_environment() -> Credentials:
    """Reads the variables that `kv` takes, for `Client(endpoints, **credentials_from_environment())`."""
    variable = {name: value for name, value in os.environ.items() if value}.get
    password = variable("KV_PASSWORD")
    if file := variable("KV_PASSWORD_FILE"):
        password = Path(file).read_text("utf-8-sig").split("\n")[0]
    return {
        "authority_file": variable("KV_TLS_AUTHORITY"),
        "certificate_file": variable("KV_TLS_CERTIFICATE"),
        "key_file": variable("KV_TLS_KEY"),
        "user": variable("KV_USER"),
        "password": password,
        "plain_password": variable("KV_PLAIN_PASSWORD") == "1",
    }


def login(user: str | None, password: str | None) -> Metadata:
    return [("authorization", "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode())] if user else []


def is_loopback(endpoint: str) -> bool:
    host = endpoint.rpartition(":")[0].strip("[]")
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


class TlsFiles:
    """Reads the files for each new connection. While a rotation leaves them inconsistent, the previous ones stay in use."""

    def __init__(self, authority: File, certificate: File | None, key: File | None) -> None:
        self._files = [None if file is None else Path(file).absolute() for file in (authority, key, certificate)]
        self._credentials = self._read()

    def __call__(self) -> grpc.ChannelCredentials:
        try:
            self._credentials = self._read()
        except (OSError, ValueError):
            pass
        return self._credentials

    def _read(self) -> grpc.ChannelCredentials:
        contents = [file.read_bytes() if file else None for file in self._files]
        authority, key, certificate = self._files
        # gRPC would only report that it cannot connect.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            context.load_verify_locations(authority)
        except ssl.SSLError as error:
            raise ValueError(f"{authority} is not a CA certificate in PEM") from error
        try:
            if certificate:
                context.load_cert_chain(certificate, key, password="")
        except ssl.SSLError as error:
            raise ValueError(f"{certificate} and {key} are not a certificate and its unencrypted key in PEM") from error
        return grpc.ssl_channel_credentials(*contents)
