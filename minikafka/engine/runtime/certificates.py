"""Loads PEM keys and certificates into a context of Python's `ssl`.

A file may have any line ends, a byte-order mark, and text between its blocks. PEM text in a config
may have lost its line breaks. Every problem is a ConfigError that names the config.

Differs: with `ssl.client.auth=requested`, a client whose certificate the broker does not trust is
refused. Kafka names the authorities that it trusts, so a Java client keeps such a certificate back
and is admitted as User:ANONYMOUS. Python's `ssl` cannot name them. Remove that client's keystore.
"""

from __future__ import annotations

import re
import ssl
from pathlib import Path
from tempfile import TemporaryDirectory

import webencodings

from minikafka.engine.config import ConfigError
from minikafka.engine.security.config import SslConfig

BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----([A-Za-z0-9+/=\s]*)-----END \1-----")
JKS, JCEKS, PKCS12 = b"\xfe\xed\xfe\xed", b"\xce\xce\xce\xce", b"\x02\x01\x03"
"""How Java's keystores begin. PKCS12 has these bytes after its first length."""
MAX_FILE_BYTES = 16 << 20
VERIFY = {"none": ssl.CERT_NONE, "requested": ssl.CERT_OPTIONAL, "required": ssl.CERT_REQUIRED}


def client_context(config: SslConfig) -> ssl.SSLContext:
    context = _context(ssl.PROTOCOL_TLS_CLIENT, config)
    context.check_hostname = bool(config.ssl_endpoint_identification_algorithm)
    _load_keystore(context, config)
    _load_truststore(context, config)
    return context


def server_context(config: SslConfig, client_auth: str) -> ssl.SSLContext:
    context = _context(ssl.PROTOCOL_TLS_SERVER, config)
    context.verify_mode = VERIFY[client_auth]
    context.num_tickets = 0  # connections last long, so resuming a session saves little
    if not _load_keystore(context, config):
        raise ConfigError(
            "a listener with TLS needs ssl.keystore.location, a PEM file with its private key and "
            "its certificate"
        )
    if config.ssl_keystore_type != "PEM":  # Apache Kafka would not read the file
        raise ConfigError(f"ssl.keystore.type = {config.ssl_keystore_type}: must be PEM")
    if client_auth != "none":
        _load_truststore(context, config)
    return context


def _context(side: int, config: SslConfig) -> ssl.SSLContext:
    names = [name for name in ("TLSv1.2", "TLSv1.3") if name in config.ssl_enabled_protocols]
    if config.ssl_protocol == "TLSv1.2":
        names = [name for name in names if name == "TLSv1.2"]
    if not names:
        raise ConfigError("ssl.enabled.protocols and ssl.protocol must allow TLSv1.2 or TLSv1.3")
    context = ssl.SSLContext(side)
    versions = [ssl.TLSVersion[name.replace(".", "_")] for name in names]
    context.minimum_version, context.maximum_version = versions[0], versions[-1]
    context.options |= ssl.OP_NO_RENEGOTIATION
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as in Java, any entry is trusted
    return context


def _load_truststore(context: ssl.SSLContext, config: SslConfig) -> None:
    name, text = "ssl.truststore.certificates", config.ssl_truststore_certificates
    if path := config.ssl_truststore_location:
        name, text = f"ssl.truststore.location = {path}", _read("truststore", path)
    elif not text:
        context.load_default_certs()
        return
    try:
        context.load_verify_locations(cadata=_blocks(name, text, "CERTIFICATE"))
    except ssl.SSLError:
        raise ConfigError(f"{name}: a certificate is damaged") from None


def _load_keystore(context: ssl.SSLContext, config: SslConfig) -> bool:
    """Returns whether there is one."""
    name = "ssl.keystore.key and ssl.keystore.certificate.chain"
    text = f"{config.ssl_keystore_key or ''}{config.ssl_keystore_certificate_chain or ''}"
    if path := config.ssl_keystore_location:
        name, text = f"ssl.keystore.location = {path}", _read("keystore", path)
    elif not text:
        return False
    text = _blocks(name, text, "PRIVATE KEY") + _blocks(name, text, "CERTIFICATE")
    with TemporaryDirectory() as private:  # `ssl` reads keys only from files
        copy = Path(private, "key.pem")
        copy.write_text(text, "ascii")
        try:
            context.load_cert_chain(copy, password=config.ssl_key_password or "")
        except ssl.SSLError as error:
            why = "the key or a certificate is damaged"
            if error.reason in ("KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"):
                why = "the key does not belong to the first certificate"
            elif "ENCRYPTED PRIVATE KEY" in text:
                why = "ssl.key.password does not decrypt the key"
            raise ConfigError(f"{name}: {why}") from None
    return True


def _blocks(name: str, text: str, kind: str) -> str:
    """The blocks of this kind, in the form that OpenSSL expects."""
    lines = []
    for label, body in BLOCK.findall(text):
        if label.endswith(kind):
            wrapped = re.findall(".{1,64}", "".join(body.split()))
            lines += [f"-----BEGIN {label}-----", *wrapped, f"-----END {label}-----"]
    if not lines:
        hint = "; convert an encrypted key with `openssl pkcs8 -topk8`" * ("Proc-Type" in text)
        raise ConfigError(f"{name}: there is no {kind.lower()} in PEM format{hint}")
    return "".join(f"{line}\n" for line in lines)


def _read(store: str, path: str) -> str:
    name = f"ssl.{store}.location = {path}"
    try:
        with open(path, "rb") as file:
            data = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise ConfigError(f"{name}: {error.strerror}") from None
    if len(data) > MAX_FILE_BYTES:
        raise ConfigError(f"{name}: the file is larger than {MAX_FILE_BYTES >> 20} MiB")
    is_pkcs12 = data.startswith(b"\x30") and PKCS12 in data[2:8]
    if is_pkcs12 or data.startswith((JKS, JCEKS)):
        command = f'keytool -list -rfc -keystore "{path}" > truststore.pem'
        if store == "keystore":
            source = f'"{path}"' if is_pkcs12 else "keystore.p12"
            command = f"openssl pkcs12 -in {source} -nodes -out keystore.pem"
            if not is_pkcs12:
                export = f'-srckeystore "{path}" -destkeystore {source} -deststoretype PKCS12'
                command = f"keytool -importkeystore {export} && {command}"
        raise ConfigError(
            f"{name}: this is a Java keystore, and only PEM files work here. Convert it with "
            f"`{command}`, name the new file, and set ssl.{store}.type=PEM"
        )
    return str(webencodings.decode(data, "utf-8")[0])  # text between the blocks may be invalid
