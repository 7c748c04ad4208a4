"""The admin client.

admin.py          the methods that a program calls
arguments.py      argument checks
calls.py          hands a method's requests to the state machine
machine.py        the state machine, which sends requests and retries them
answers.py        the results, and how they are read from responses
groups.py         the same for groups
quorum.py         the same for the quorum, features, elections and reassignments
security.py       the methods for ACLs and users
transactions.py   the methods and the results for transactions
"""

from minikafka.engine.admin.admin import Admin as Admin
from minikafka.engine.admin.arguments import NewTopic as NewTopic
from minikafka.engine.admin.security import Acl as Acl
