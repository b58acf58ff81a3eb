"""Writes with Python's requests without retries. Every tenth value is large."""

import itertools
import os
import time

import requests

session = requests.Session()
session.headers["Authorization"] = "Bearer " + os.environ["TOKEN"]
for length in itertools.cycle([100] * 9 + [1_000_000]):
    try:
        print(session.put(os.environ["URL"], data=b"x" * length).status_code, flush=True)
    except requests.RequestException as error:
        print(repr(error), flush=True)
    time.sleep(0.5)
