import os
import signal
import threading

import sluice

stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
with sluice.Client(os.environ["SLUICE_NODES"]) as client:
    client.consume("orders", lambda event: print(event.kind, event.id, flush=True), stop=stop)
