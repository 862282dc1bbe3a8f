import os

import sluice

with sluice.Client(os.environ["SLUICE_NODES"]) as client:
    hold = client.reserve("SNK-AIR-42", user="ada")
    if hold.ok:
        # Take the payment here. If it fails, call client.cancel(hold.id).
        print(client.confirm(hold.id).status)
    else:
        print("sorry:", hold.status)
