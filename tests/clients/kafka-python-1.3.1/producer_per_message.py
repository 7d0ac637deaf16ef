"""Sends each number with a new producer and new connections, and fails at the first error.

Even numbers use KafkaProducer, odd ones KeyedProducer. Arguments: BOOTSTRAP TOPIC FIRST LAST.
"""

import sys
from multiprocessing import Pool

from kafka import KafkaProducer, KeyedProducer, SimpleClient

SERVERS, TOPIC = sys.argv[1].split(","), sys.argv[2]


def send(number):
    """Returns the error, if any, as text: the client's exceptions cannot be pickled."""
    text = str(number)
    try:
        if number % 2:
            client = SimpleClient(SERVERS)
            KeyedProducer(client).send_messages(TOPIC, text, text)
            client.close()
        else:
            producer = KafkaProducer(bootstrap_servers=SERVERS)
            producer.send(TOPIC, text, key=text).get(30)
            producer.close()
    except Exception as error:
        return "message %d: %r" % (number, error)
    return None


# Processes are replaced regularly, because the client itself leaks memory with each producer.
pool = Pool(8, maxtasksperchild=100)
for failure in pool.imap_unordered(send, range(int(sys.argv[3]), int(sys.argv[4]) + 1)):
    if failure:
        sys.exit(failure)
pool.close()
pool.join()
