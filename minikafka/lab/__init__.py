"""Tools for experiments with a simulated cluster, and helpers for the course notebooks.

Import the names from here, as in `from minikafka.lab import search`.

Tools for experiments. Most run a story: a function that runs a scenario on a simulator.

    search, verify, feed     find the faults that harm a story, and replay them
    sweep                    compare configs
    count_work               count the work that programs lost or repeated
    rehearse                 simulate failures in a copy of a real cluster
    museum                   bugs from the history of Kafka and Raft

Helpers for the chapters:

    ask, check, Incident                 a chapter's questions, exercises and broken systems
    predict, reveal                      ask your own question, and show the result
    grade                                grade submitted notebooks
    explain_mistakes                     name the causes of beginners' errors
    Progress, contents                   your progress, and the table of contents
    show_rule, show_tiny                 show the source of a rule or of the tiny Kafka
    show_case, show_logs, show_tables    draw simple diagrams
    LiveChart, goal                      control a diagram or plotly chart with sliders
    fault_buttons                        break a listening cluster, also while a cell runs
    real_brokers, real_process           run brokers on real ports, or a function in a process
    RealCluster, still_of, shop_layout   three broker processes, their diagram and a layout
    Database, run_service                a database, and the billing service
    murmur2, has_package                 hash a key; test for a package
    my_kafka, export_kafka, show_map     use, export or draw the Kafka that you build
    minikafka.lab.build_kafka            experiment with the Kafka that you build
"""

import lazy_loader

# Widgets are slow to import, and most experiments do not need them.
__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
