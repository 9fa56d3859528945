//! The two words by which a person matches a pending Machine with a screen.

use rand::seq::IteratorRandom;

const ADJECTIVES: &str = "\
    amber azure black blue bold brave bright brisk brown calm clever cool coral cosy crisp eager early fair \
    fancy fast fresh gentle glad golden grand green happy honest humble jolly keen kind little lively lucky \
    merry mighty misty neat noble olive orange pink polite proud purple quick quiet rapid red rosy royal rusty \
    shiny silver smart snowy sunny swift tall tidy warm wild yellow";

const ANIMALS: &str = "\
    badger bear beaver bison camel cobra condor crab crane deer dingo dolphin dove eagle elk falcon ferret finch \
    fox frog gecko goat goose hare hawk heron horse ibis jaguar koala lemur lion llama lynx magpie marten mole \
    moose mouse newt otter owl panda parrot penguin pony puffin puma rabbit raven robin salmon seal sloth snail \
    swan tapir tiger toad trout turtle walrus whale zebra";

/// Random words that are not taken, such as `blue-otter`.
pub(crate) fn choose(is_taken: impl Fn(&str) -> bool) -> String {
    let word = |list: &'static str| list.split(' ').choose(&mut rand::rng()).unwrap_or_default();
    loop {
        let words = format!("{}-{}", word(ADJECTIVES), word(ANIMALS));
        if !is_taken(&words) {
            return words;
        }
    }
}
