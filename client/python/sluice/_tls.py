"""The certificates of a client."""

import os
import ssl

File = str | os.PathLike[str]


class Tls:
    """The constructor and `context` raise `OSError` if they cannot load a file."""

    def __init__(self, ca_file: File | None, cert_file: File | None, key_file: File | None) -> None:
        # A worker may load them again, in another directory.
        self._ca_file, self._cert_file, self._key_file = (
            os.path.abspath(file) if file else None for file in (ca_file, cert_file, key_file)
        )
        self._context = self._load()

    def context(self) -> ssl.SSLContext:
        # gevent replaces this class, and an earlier context cannot wrap its sockets.
        if not isinstance(self._context, ssl.SSLContext):
            self._context = self._load()
        return self._context

    def _load(self) -> ssl.SSLContext:
        try:
            context = ssl.create_default_context(cafile=self._ca_file)
        except OSError as error:
            raise OSError(f"cannot load ca_file {self._ca_file}: {error}") from error
        # An authority from `openssl req -x509` names no key usage. The other packages accept it too.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if self._cert_file:
            try:
                context.load_cert_chain(self._cert_file, self._key_file, _refuse_password)
            except OSError as error:
                files = f"{self._cert_file} with the key in {self._key_file or self._cert_file}"
                raise OSError(f"cannot load cert_file {files}: {error}") from error
        return context


def _refuse_password() -> str:
    """OpenSSL would otherwise wait for input from a terminal."""
    raise OSError("the key is encrypted")
