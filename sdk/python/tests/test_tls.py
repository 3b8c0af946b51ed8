import datetime as dt
import ipaddress
import ssl
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from clients import Connect
from harness import PATIENCE, Server
from kalamdb import UnavailableError
from relay import Relay


def write_certificate(path: Path) -> None:
    key, now = ec.generate_private_key(ec.SECP256R1()), dt.datetime.now(dt.UTC)
    name = x509.Name.from_rfc4514_string("CN=test")
    address = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    day = dt.timedelta(days=1)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
        .add_extension(x509.SubjectAlternativeName([address]), critical=False)
        .sign(key, hashes.SHA256())
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path.write_bytes(certificate.public_bytes(Encoding.PEM) + private)


async def test_certificates_are_verified(
    server: Server, connect: Connect, user: str, namespace: str, tmp_path: Path
) -> None:
    pem = tmp_path / "certificate.pem"
    write_certificate(pem)
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(pem)
    sql = f"SELECT * FROM {namespace}.messages"
    async with Relay(server, serving) as relay:
        trusting = connect(relay.url, user=user, ssl_context=ssl.create_default_context(cafile=pem))
        assert (await trusting.query(sql)).rows == []
        async with trusting.live(sql) as live:
            assert await live.next(PATIENCE) == []
        wary = connect(relay.url, token="never sent")
        with pytest.raises(UnavailableError, match="CERTIFICATE_VERIFY_FAILED"):
            await wary.query(sql)
        with pytest.raises(UnavailableError, match="CERTIFICATE_VERIFY_FAILED"):
            await wary.live(sql).next(PATIENCE)
