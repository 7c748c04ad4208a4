// Plays, pauses and moves through the film of a view (view.director.js). A view has no timer of its own.
//
// After a click, the film's first sentence stays until the last one appears, and the play bar shows the others. With
// reduced motion, a click shows the still picture at once, and "replay" jumps from sentence to sentence.

import { PlayBar } from "./view.bar.js";
import { BEGUN, clickScheduleOf, momentOf, msUntil, positionAfter, scheduleOf, toldAt } from "./view.director.js";

const PROBE = 0.05; // two pictures this near to the ends of a movement show whether anything moves

export class Motion {
  waitedMs = 0; // for the kernel, since the last click

  // `onEnd` is called when a film has played to its end.
  constructor(pictureOf, draw, onEnd) {
    this.pictureOf = pictureOf;
    this.draw = draw;
    this.onEnd = onEnd;
    this.reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
    this.bar = new PlayBar(this);
  }

  get end() {
    return this.film.steps.length - 1;
  }

  // The time of the replay at which it reaches a position.
  msAt(position) {
    return msUntil(this.schedule, position);
  }

  // Take the film of the current state. If only its steps are new, as after a slider has moved, show the result.
  follow(film) {
    const old = this.film;
    const outline = ({ steps }) => JSON.stringify(steps.map(({ time, sentence }) => [time, sentence]));
    this.film = film;
    this.schedule = scheduleOf(film);
    this.captions = film.steps.flatMap((step, position) => (step.sentence ? [position] : []));
    this.bar.showFilm();
    if (!old) this.stopAt(film.opensAt ?? this.end);
    else if (film.key === old.key && outline(film) === outline(old)) this.show(this.position, this.passedMs);
    else if (film.key === old.key || this.reducedMotion.matches) this.stopAt(this.end);
    else this.playClick(film.from ?? 0);
  }

  toggle() {
    if (this.isPlaying) this.stopAt(this.position, this.passedMs);
    else if (this.end) this.play(this.schedule, this.position < this.end ? this.passedMs : 0);
  }

  // Play on from here after a click.
  resume() {
    if (this.reducedMotion.matches) this.stopAt(this.end);
    else this.play(this.schedule, this.passedMs);
  }

  // Go to the next sentence. After the still picture, that is the first one again.
  step() {
    this.stopAt(this.captions.find(position => position > this.position) ?? this.captions[0]);
  }

  back() {
    this.stopAt(this.captions.findLast(position => position < this.position) ?? 0);
  }

  // Go to a time of the replay.
  seek(ms) {
    if (ms <= 0) return this.stopAt(0);
    const position = positionAfter(this.schedule, ms);
    if (position === undefined) this.stopAt(this.end);
    else this.stopAt(position, ms);
  }

  playClick(start) {
    const { film } = this;
    const pictureAt = position => JSON.stringify(this.pictureOf(momentOf(film, position)).shapes);
    const isVisible = (from, to) => pictureAt(from + PROBE) !== pictureAt(to - PROBE);
    const schedule = clickScheduleOf(film, start, this.waitedMs, isVisible);
    this.play(schedule, 0, film.doing ?? momentOf(film, start + BEGUN).sentence);
  }

  // Play a schedule from one of its times on. A `held` sentence stays until it has ended.
  play(schedule, startMs, held) {
    const began = performance.now() - startMs;
    const advance = () => {
      const passedMs = performance.now() - began;
      const moving = positionAfter(schedule, passedMs);
      if (moving === undefined) {
        this.stopAt(this.end);
        return this.onEnd();
      }
      const position = this.reducedMotion.matches ? toldAt(this.film.steps, moving) : moving;
      const replayMs = schedule === this.schedule ? passedMs : this.msAt(position);
      this.frame = requestAnimationFrame(advance);
      if (position === this.position) this.bar.showTime((this.passedMs = replayMs));
      else this.show(position, replayMs);
    };
    this.pause();
    this.isPlaying = true;
    this.held = held;
    this.position = undefined;
    advance();
  }

  pause() {
    cancelAnimationFrame(this.frame);
    this.isPlaying = false;
    this.held = undefined;
  }

  stopAt(position, passedMs = this.msAt(position)) {
    this.pause();
    this.show(position, passedMs);
  }

  show(position, passedMs) {
    const moment = momentOf(this.film, position);
    moment.sentence = this.held ?? moment.sentence;
    this.position = position;
    this.passedMs = passedMs;
    this.said = moment.sentence;
    this.bar.showTime(passedMs);
    this.draw(moment);
  }
}
