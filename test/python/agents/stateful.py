"""Keeps words in popular packages, as their manuals do. A message is the name of a function and a word."""

import anytree
import bidict
import cachetools
import intervaltree
import jinja2
import more_itertools
import networkx
import pybreaker
import pyee
import pygtrie
import pyrsistent
import schedule
import sortedcontainers
import tinydb
import transitions
from boltons import cacheutils, dictutils, setutils

VERSION = 1

recent = cachetools.LRUCache(2)
expiring = cachetools.TTLCache(VERSION, ttl=3600)
ranking = sortedcontainers.SortedDict(lambda word: word[::-1])
graph = networkx.DiGraph()
database = tinydb.TinyDB(storage=tinydb.storages.MemoryStorage)
tables = [database.table(f"t{n}") for n in range(VERSION)]
frozen = pyrsistent.pmap({"words": pyrsistent.pvector()})
numbers = bidict.OrderedBidict()
bolts = cacheutils.LRU(2), dictutils.OrderedMultiDict(), setutils.IndexedSet()
trie = pygtrie.CharTrie()
spans = intervaltree.IntervalTree()
root = anytree.Node("root")
breaker = pybreaker.CircuitBreaker(fail_max=9)
tickets = more_itertools.peekable(range(9))
emitter = pyee.EventEmitter()
heard = []
visits = jinja2.utils.LRUCache(9)
pages = jinja2.Environment(loader=jinja2.DictLoader({"page": "{{ word }} " + str(VERSION)}))


class Order:
    def __init__(self):
        self.words = []

    def note(self, word):
        self.words.append(word)


order = Order()
machine = transitions.Machine(order, states=["new", "paid", "sent", "done"], initial="new")
machine.add_ordered_transitions(after="note")


@cachetools.cached(cachetools.LFUCache(9))
def words_of(key):
    return []


def use_cachetools(word):
    recent[word] = expiring[word] = 1
    words_of("all").append(word)
    return [*recent], [*expiring], words_of("all")


def use_sortedcontainers(word):
    ranking[word] = len(ranking)
    return [*ranking.items()]


def use_networkx(word):
    graph.add_edge([*graph.nodes, "start"][len(graph) - 1], word, weight=len(graph.edges))
    return networkx.shortest_path(graph, "start", word), graph.size("weight")


def use_transitions(word):
    order.next_state(word)
    return order.state, order.words


def use_tinydb(word):
    database.insert({"word": word})
    return [(row.doc_id, row["word"]) for row in database.search(tinydb.where("word") != "jam")]


def use_pyrsistent(word):
    global frozen
    frozen = frozen.set("words", frozen["words"].append(word))
    return pyrsistent.thaw(frozen)


def use_bidict(word):
    numbers[word] = len(numbers)
    return [*numbers.inverse.items()]


def use_boltons(word):
    bolts[0][word] = 1
    bolts[1].add("word", word)
    bolts[2].add(word)
    return sorted(bolts[0]), bolts[1].getlist("word"), bolts[2][0]


def use_pygtrie(word):
    trie[word] = len(trie)
    return sorted(trie.items())


def use_intervaltree(word):
    spans.addi(len(spans), 9, word)
    return [span.data for span in sorted(spans[5])]


def use_anytree(word):
    return [node.name for node in anytree.Node(word, parent=root.leaves[0]).path]


def use_pybreaker(word):
    try:
        breaker.call(int, word)
    except ValueError:
        return breaker.fail_counter, breaker.current_state


def use_more_itertools(word):
    return next(tickets), tickets.peek()


def use_schedule(word):
    schedule.every().day.do(lambda: heard.append(word))
    for job in schedule.get_jobs():
        job.run()
    return heard


def use_jinja2(word):
    visits[word] = True
    return [pages.get_template("page").render(word=word), visits.keys()]


def use_pyee(word):
    emitter.on("said", lambda answers: answers.append(word))
    emitter.emit("said", answers := [])
    return answers


def handle(message, ctx):
    print("version", VERSION)
    name, word = message.text.split()
    return [globals()[f"use_{name}"](word)]
